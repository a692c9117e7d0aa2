# shellcheck shell=bash
# The real files of a release, for a document that installs the clients from them. pip and npm find
# nothing else. documents_test.cpp runs this after documents.sh.
for tool in dpkg-shlibdeps npm; do
  command -v $tool || { echo "skipped: $tool is missing" && exit; }
done
"$REPOSITORY/kvserver/ops/build-packages" --pack "$BUILD_TREE" packages
export PIP_NO_INDEX=1 PIP_NO_CACHE_DIR=1
export npm_config_offline=true npm_config_audit=false npm_config_update_notifier=false
export npm_config_cache=$PWD/npm-cache
echo '{}' >package.json  # Otherwise npm looks for a project above this folder.
