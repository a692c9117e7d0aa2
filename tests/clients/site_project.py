"""The Django site that django_site.py serves, with the settings in its file manual.py."""
import runpy
import sys

import django
from django.conf import settings
from django.contrib import auth
from django.core.cache import cache
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.cache import cache_page

settings.configure(
    **{name: value for name, value in runpy.run_path("manual.py").items() if name.isupper()},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.sqlite"}},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("contenttypes", "auth", "sessions")],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware"],
    ROOT_URLCONF=__name__, SECRET_KEY="only for tests", ALLOWED_HOSTS=["127.0.0.1"],
    DEBUG_PROPAGATE_EXCEPTIONS=True)
django.setup()
call_command("migrate", verbosity=0)

attempts = []
sys.addaudithook(lambda event, arguments: event == "socket.connect" and attempts.append(event))


def log_in(request, name):
    auth.login(request, auth.get_user_model().objects.get_or_create(username=name)[0])
    return HttpResponse(name)


def home(request):
    name = request.user.username
    return HttpResponse(cache.get_or_set(f"greeting/{name}", f"hello {name}", 600))


def query(request, number):
    """Caches as a package for the ORM does, without a timeout."""
    cache.set(f"query/{number}", b"r" * 100_000, None)
    return HttpResponse(str(cache.add(f"seen/{number}", b"r" * 100_000, None)))


def count_attempts(request):
    """Answers the number of connection attempts since the last such request."""
    count, attempts[:] = len(attempts), []
    return HttpResponse(str(count))


urlpatterns = [path("log-in/<name>", log_in), path("home", home), path("query/<number>", query),
               path("news", cache_page(600)(lambda request: HttpResponse("news"))),
               path("attempts", count_attempts)]
application = get_wsgi_application()
