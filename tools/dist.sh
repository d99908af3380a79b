#!/bin/bash
# tools/dist.sh "ARCH..." "SYSTEM..." fills dist with an archive, a .deb and a .rpm for each
# architecture, a wheel for each system, and their checksums. A second archive has static programs,
# which need no C library and cannot use a GPU. Called by `make dist` once bin has this machine's
# programs, which print the help and the completions. Needs GNU tar, and Python for the wheels.
set -euo pipefail
umask 022
read -ra arches <<<"$1"
read -ra systems <<<"${2:-}"

VERSION=$(tools/version.sh)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export VERSION SOURCE_DATE_EPOCH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The archive is laid out like /usr/local.
export TREE=$work/convoy-$VERSION
share=$TREE/share
mkdir -p "$work/dist" "$TREE"/lib/{systemd/system,sysusers.d} \
	"$share"/{doc/convoy,man,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
cp deploy/systemd/*.service "$TREE/lib/systemd/system"
cp deploy/systemd/sysusers.conf "$TREE/lib/sysusers.d/convoy.conf"
cp -R README.md CHANGELOG.md docs examples deploy/systemd/*.env deploy/slurm/train.sbatch "$share/doc/convoy"
for program in coordinator worker; do
	"bin/$program" completion bash >"$share/bash-completion/completions/$program"
	"bin/$program" completion zsh >"$share/zsh/site-functions/_$program"
	"bin/$program" completion fish >"$share/fish/vendor_completions.d/$program.fish"
done
go -C tools run ./man roff "$VERSION" "$share/man" "$PWD"/bin/{coordinator,worker}
ln -s docs/reference/commands.md "$share/doc/convoy/commands.md"
ln -s docs/reference/job-keys.md "$share/doc/convoy/job-file.md"
gzip -9n "$share"/man/*/*
chmod -R u=rwX,go=rX "$TREE"
chmod go= "$share"/doc/convoy/*.env # their copies get tokens, and keep this mode

# archive ARCH NAME FLAG... builds the programs into the tree with those flags, and packs the tree.
archive() {
	CGO_ENABLED=0 GOOS=linux GOARCH=$1 go build "${@:3}" -trimpath -ldflags "-s -w -X convoy/cmd/internal/cli.version=v$VERSION" -o "$TREE/bin/" ./cmd/...
	find "$TREE" -exec touch --no-dereference --date "@$SOURCE_DATE_EPOCH" {} +
	tar --create --directory "$work" --owner 0 --group 0 --numeric-owner --sort name "convoy-$VERSION" |
		gzip -n >"$work/dist/convoy_${VERSION}_linux_$2.tar.gz"
}

# The wheels come first, so that a missing Python shows early. For Linux, the loop then only links.
[ "${#systems[@]}" -eq 0 ] || tools/wheels.sh "$work/dist" "${systems[@]}"
for arch in "${arches[@]}"; do
	archive "$arch" "${arch}_static" -tags static
	archive "$arch" "$arch"
	for format in deb rpm; do
		ARCH=$arch go tool -modfile=tools/go.mod nfpm package --config deploy/package/nfpm.yaml --packager "$format" --target "$work/dist" >/dev/null
	done
done
(cd "$work/dist" && sha256sum convoy* >SHA256SUMS)
rm -rf dist
mv "$work/dist" dist
ls dist
