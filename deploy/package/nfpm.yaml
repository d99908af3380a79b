# The .deb and the .rpm. tools/dist.sh sets the variables; TREE is the unpacked archive.
name: convoy
version: ${VERSION}
arch: ${ARCH}
section: science
maintainer: Convoy maintainers
description: |-
  Train convolutional networks on clusters of CPU machines
  One job file gives one model, bit for bit, with any number of workers.
conflicts: [worker] # a file manager, which has /usr/bin/worker too
contents:
  - {src: "${TREE}/bin/*", dst: /usr/bin/, expand: true}
  - {src: "${TREE}/lib/", dst: /usr/lib, expand: true}
  - {src: "${TREE}/share/man/man1/*", dst: /usr/share/man/man1/, expand: true}
  - {src: "${TREE}/share/man/man5/*", dst: /usr/share/man/man5/, expand: true}
  - {src: "${TREE}/share/doc/convoy", dst: /usr/share/doc/convoy, type: tree, expand: true}
  - {src: "${TREE}/share/bash-completion/completions/*", dst: /usr/share/bash-completion/completions/, expand: true}
  - {src: "${TREE}/share/fish/vendor_completions.d/*", dst: /usr/share/fish/vendor_completions.d/, expand: true}
  - {src: "${TREE}/share/zsh/site-functions/*", dst: /usr/share/zsh/vendor-completions/, packager: deb, expand: true}
  - {src: "${TREE}/share/zsh/site-functions/*", dst: /usr/share/zsh/site-functions/, packager: rpm, expand: true}
  - {dst: /etc/convoy, type: dir}
  - {src: "${TREE}/share/doc/convoy/*.env", dst: /etc/convoy/, type: config|noreplace, expand: true}
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh
