# The packages for Debian and Red Hat. packaging/build.sh replaces the variables.
name: actor-consul
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: The actor-consul authors <actor-consul@users.noreply.github.com>
description: |
  Service discovery, health checks, KV, DNS and a service mesh: a drop-in Consul.
  It replaces HashiCorp's package and reads its configuration, but is not made by HashiCorp.
homepage: https://github.com/actor-consul/consul
license: ${LICENSE}
provides: [consul]
replaces: [consul]
conflicts: [consul]
contents:
  - { src: "${BIN}", dst: /usr/bin/consul, file_info: { mode: 0755 } }
  - { src: packaging/consul.service, dst: /usr/lib/systemd/system/consul.service, file_info: { mode: 0644 } }
  - { src: packaging/consul-proxy.service, dst: /usr/lib/systemd/system/consul-proxy.service, file_info: { mode: 0644 } }
  - { src: packaging/consul.hcl, dst: /usr/share/actor-consul/consul.hcl, file_info: { mode: 0644 } }
  - { src: LICENSE, dst: /usr/share/doc/actor-consul/copyright, file_info: { mode: 0644 } }
  - { src: CHANGELOG.md, dst: /usr/share/doc/actor-consul/CHANGELOG.md, file_info: { mode: 0644 } }
  - { src: docs/reference/advisories.md, dst: /usr/share/doc/actor-consul/docs/reference/advisories.md, file_info: { mode: 0644 } }
  - { src: "${OUT}/share/consul.1.gz", dst: /usr/share/man/man1/consul.1.gz, file_info: { mode: 0644 } }
  - { src: packaging/completion.bash, dst: /usr/share/bash-completion/completions/consul, file_info: { mode: 0644 } }
  - { src: packaging/completion.zsh, dst: /usr/share/zsh/vendor-completions/_consul, file_info: { mode: 0644 }, packager: deb }
  - { src: packaging/completion.zsh, dst: /usr/share/zsh/site-functions/_consul, file_info: { mode: 0644 }, packager: rpm }
  - { src: packaging/completion.fish, dst: /usr/share/fish/vendor_completions.d/consul.fish, file_info: { mode: 0644 } }
scripts:
  preremove: packaging/scripts/preremove.sh
  postremove: packaging/scripts/postremove.sh
overrides:
  deb:
    depends: [passwd]
    scripts: { postinstall: packaging/scripts/postinstall.sh }
  rpm:
    depends: [shadow-utils]
rpm:
  buildhost: localhost
  # After the scripts of a package that this one replaces, which delete the user.
  scripts: { posttrans: packaging/scripts/postinstall.sh }
