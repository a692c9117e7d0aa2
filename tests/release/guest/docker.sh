# shellcheck shell=bash
# The image, the manual's `docker run`, and compose.yaml. The package's programs take the place of
# the Dockerfile's build stage.

on_host() {
  local dockerfile=srv/source/kvserver/ops/Dockerfile
  cp ../system/{base.tar,conda/bin/docker-compose} srv
  cp -r srv/package/usr/bin srv/source
  change $dockerfile '/^FROM .* AS build$/,/^$/cFROM scratch AS build\nCOPY bin /source/build/server/kvserver/'
  change $dockerfile "s/^ENV .*/& ${slow_node[*]:?}/"
  change $dockerfile 's/^(HEALTHCHECK) .* \\$/\1 --interval=20s --timeout=2m --start-period=15m \\/'
  power_on ''
  guest run_one_node
  guest limit_memory
  guest start_compose
  guest lose_volume
  guest renews addresses change_addresses
}

health() { docker inspect --format '{{.State.Health.Status}}' "$@" | xargs; }
exit_code() { docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' "$1"; }
compose() { docker compose --progress=quiet -f "${repository:?}/kvserver/ops/compose.yaml" "$@"; }
PATH=/srv/package/usr/bin:$PATH

run_one_node() {
  export KV_URLS=127.0.0.1:6001
  docker version --format 'Docker {{.Server.Version}}'
  docker import /srv/base.tar debian:12-slim
  cd "$repository" || exit
  follow deploy.md Docker
  await says healthy health kvserver
  kvctl put name ann
  prints ann docker exec kvserver kvctl get name "${slow_client[@]:?}"
  docker stop kvserver
  prints 'exited 0' exit_code kvserver
  docker rm kvserver
}

# The manual's command again, with a limit. The new container finds the old one's data.
limit_memory() {
  export KV_URLS=127.0.0.1:6001
  # shellcheck disable=SC2317
  docker() {
    case $1 in
      build) ;;
      run) command docker run --memory=728m "${@:2}" ;;
      *) command docker "$@" ;;
    esac
  }
  follow deploy.md Docker
  kvctl status --wait=15m
  prints ann kvctl get name
  prints $(((728 - 128) / 3 << 20)) jq .max_data <(curl -fsS 127.0.0.1:6001/v1/status)
  docker rm --force kvserver
}

expect_cluster() {
  local port
  export KV_URLS=127.0.0.1:6000,127.0.0.1:6001,127.0.0.1:6002
  kvctl status --wait=15m
  for port in 6000 6001 6002; do await says ann kvctl get name --stale --urls=127.0.0.1:$port; done
}

start_compose() {
  install -D -t .docker/cli-plugins /srv/docker-compose
  docker compose version
  compose up --detach
  await says 'healthy healthy healthy' health ops-node{1,2,3}-1
  kvctl put name ann --urls=127.0.0.1:6000
  expect_cluster
}

lose_volume() {
  expect_cluster
  compose rm --stop --force node3
  docker volume rm ops_node3
  compose up --detach node3
  await says 'exited 78' exit_code ops-node3-1
  kvctl transfer 2  # The commands must also work on a follower.
  cd "$repository/kvserver/ops" || exit
  # shellcheck source=/dev/null
  source <(sed -n "/kvctl/s/$/ ${slow_client[*]}/; s/^#   docker /docker /p" compose.yaml)
  expect_cluster
}

addresses() {
  docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' ops-node{1,2,3}-1
}

change_addresses() {
  local subnet
  subnet=$(docker network inspect --format '{{(index .IPAM.Config 0).Subnet}}' ops_default)
  compose down
  docker network create --subnet="$subnet" occupant
  compose up --detach
  expect_cluster
}
