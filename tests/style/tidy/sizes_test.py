"""Tests the counter of sizes.py on small texts. A counter that misses members would pass all."""
import unittest

from sizes import measure


def classes(text):
    return {one.name: (one.fields, one.methods) for one in measure(text).classes}


def functions(text):
    return {one.name: one.lines for one in measure(text).functions}


class SizesTest(unittest.TestCase):
    def test_fields_and_methods_are_told_apart(self):
        self.assertEqual(classes("""namespace a::b {
template <class T, class U = int>
class [[nodiscard]] A final : public B<T, U> {
 public:
  using Call = void(int);
  friend bool operator==(const A&, const A&) { return true; }
  explicit A(int a = 0) : a_{a}, b_(1) {}
  A(const A&) = delete;
  A& operator=(A&&) = default;
  bool operator<(const A& other) const;
  void operator()() {}
  [[nodiscard]] static std::map<int, int> make();

 private:
  struct Later;
  enum class Kind { one, two };
  static constexpr int limit = 1'000;
  int a_, b_ = f(1, 2);
  std::function<void(int, int)> call_;
  void (*pointer_)(int) = nullptr;
  std::array<int, 2> pair_{1, 2};
  char bytes_[4] RAFT_GUARDED_BY(mutex_);
};
}"""), {"A": (6, 5)})

    def test_a_nested_class_has_its_own_members(self):
        self.assertEqual(classes("""struct A {
  struct B {
    int x;
    int y;
    void f();
  };
  struct C {
    int z;
  } c;
  B b;
};"""), {"A": (2, 0), "A::B": (2, 1), "A::C": (1, 0)})

    def test_a_lambda_in_an_initialiser_is_no_method(self):
        text = """struct A {
  A()
      : first([] {
          return 1;
        }),
        second{[] { return 2; }} {
    run();
  }
  Call first = [this](int a, int b) {
    int local = a;
    return local;
  };
  Call second{[] { return 0; }};
};"""
        self.assertEqual(classes(text), {"A": (2, 1)})
        self.assertEqual(functions(text), {"A::A": 7})

    def test_a_function_try_block_includes_its_handlers(self):
        self.assertEqual(functions("""void A::f() try {
  g();
} catch (const Error& error) {
  h();
} catch (...) {
}

auto g() -> int { return 1; }"""), {"A::f": 6, "g": 1})

    def test_comments_literals_and_macros_are_no_code(self):
        text = """#define OPEN \\
  struct B {
struct A {  // int a; }
  /* void f() {
     int b; */
  char c = '}';
  const char* d = "\\"; {";
  const char* e = R"x(" }; )" )x";
};
// The comment before a function is not part of it.
void f() {
  // }
}"""
        self.assertEqual(classes(text), {"A": (3, 0)})
        self.assertEqual(functions(text), {"f": 3})


if __name__ == "__main__":
    unittest.main()
