#!/bin/bash
# tools/avx512.sh tests the packages that have AVX-512 assembly: natively if the processor has
# AVX-512 with VBMI and VNNI, and otherwise, or with BOCHS=1, in a Linux guest of the emulator Bochs. QEMU
# does not emulate AVX-512. The guest has no network, and must finish in BOCHS_TIMEOUT (1h).
#
# A run that passes writes the assembly's hash to tools/avx512.sum. Commit that file:
# `tools/avx512.sh check`, a part of `make generated`, fails if the assembly has another hash.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C

fail() {
	echo "$*" >&2
	exit 1
}

mapfile -t assembly < <(grep -rlE --include '*_amd64.s' --exclude-dir bin --exclude-dir '.?*' 'AVX512|\bZ[0-9]+\b' . | sort)
hash=$(grep -hvE '^\s*(//|$)' "${assembly[@]}" kernels/loops_amd64.go kernels/internal/*/loops_amd64.go | sha256sum | cut -d ' ' -f 1)
case ${1:-} in
'') ;;
check)
	[ "$hash" = "$(cat tools/avx512.sum)" ] ||
		fail "the AVX-512 assembly has changed since it was tested: run \`make avx512\` and commit tools/avx512.sum"
	exit
	;;
*) fail "usage: tools/avx512.sh [check]" ;;
esac

# The packages that run their tests with each instruction set test package simd.
mapfile -t testers < <(grep -rlE --include '*_test.go' 'kerneltest\.Each' kernels)
mapfile -t packages < <(dirname "${assembly[@]}" "${testers[@]}" | sed 's|^\./||; \|/internal/simd$|d' | sort -u)
guest=$PWD/bin/bochs
log=$PWD/bin/avx512.log
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; rm -rf "$work"' EXIT
mkdir -p bin
: >"$log"

native() {
	for package in "${packages[@]}"; do
		echo "package $package"
		for long in "" 1; do
			TEST_LONG=$long go test -vet=off -count=1 -failfast -v "./$package" || return 0
		done
	done
	echo "all packages passed"
}

# fetch_guest unpacks Debian's kernel, boot loader and shell for amd64. It keeps its own package
# lists, because the machine may have another architecture.
fetch_guest() (
	mkdir -p "$work/apt/lists/partial"
	chmod a+x "$work" # apt downloads as a user of its own
	cd "$work/apt"
	apt=(-qq -o APT::Architecture=amd64 -o APT::Architectures=amd64 -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD")
	apt-get "${apt[@]}" update
	kernel=$(apt-cache "${apt[@]}" depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2 }')
	apt-get "${apt[@]}" download "$kernel" busybox-static isolinux syslinux-common
	for deb in *.deb; do dpkg-deb --extract "$deb" all; done
	mkdir guest
	cp all/boot/vmlinuz-* guest/linux
	cp all/usr/lib/ISOLINUX/isolinux.bin all/usr/lib/syslinux/modules/bios/ldlinux.c32 "$(find all -path '*/bin/busybox')" guest
	mv guest "$guest"
)

# make_disc writes a bootable image whose first process runs the tests. Go's default garbage collector
# crashes on the Ice Lake of Bochs.
make_disc() {
	local root=$work/root disc=$work/disc
	for package in "${packages[@]}"; do
		GOOS=linux GOARCH=amd64 CGO_ENABLED=0 GOEXPERIMENT=nogreenteagc go test -tags static -vet=off -c -ldflags '-s -w' -o "$root/$package/test" "./$package"
		[ ! -d "$package/testdata" ] || cp -r "$package/testdata" "$root/$package"
	done
	cp -r "$guest" "$disc"
	mv "$disc/busybox" "$root"
	cat >"$root/init" <<-END
		#!/busybox sh
		run() {
			for package in ${packages[*]}; do
				echo "package \$package"
				cd /\$package && TEST_EMULATED=bochs ./test -test.short -test.failfast -test.v -test.run '^Test' || return
			done
			echo "all packages passed"
		}
		/busybox stty -onlcr
		run
		/busybox stty onlcr # waits until the serial port has sent everything
		/busybox poweroff -f
	END
	chmod +x "$root/init"
	(cd "$root" && find . | cpio --quiet --create --format newc) >"$disc/initrd"
	# A panic ends Bochs with a triple fault. The other options switch off processor features and
	# self-tests that the guest does not need.
	cat >"$disc/isolinux.cfg" <<-END
		default linux initrd=initrd console=ttyS0,115200 quiet panic=-1 reboot=triple noxsaves clearcpuid=xsavec,pku,fsrm mitigations=off cryptomgr.notests
	END
	genisoimage -quiet -b isolinux.bin -no-emul-boot -boot-load-size 4 -boot-info-table -o "$work/disc.iso" "$disc"
}

emulated() {
	tools/need.sh bochs genisoimage cpio
	for need in /usr/share/bochs/BIOS-bochs-latest:bochsbios /usr/share/vgabios/vgabios.bin:vgabios '/usr/lib/*/bochs/plugins/libbx_term_gui.so:bochs-term'; do
		compgen -G "${need%:*}" >/dev/null || tools/need.sh "$need"
	done
	[ -d "$guest" ] || fetch_guest
	make_disc
	# Ice Lake has VBMI and VNNI.
	cat >"$work/bochsrc" <<-END
		cpu: model=corei7_icelake_u, ips=100000000, reset_on_triple_fault=0
		megs: 512
		romimage: file=/usr/share/bochs/BIOS-bochs-latest, options=fastboot
		vgaromimage: file=/usr/share/vgabios/vgabios.bin
		ata0-master: type=cdrom, path="$work/disc.iso", status=inserted
		boot: cdrom
		com1: enabled=1, mode=file, dev="$log"
		display_library: term
		speaker: enabled=0
		sound: driver=dummy
		panic: action=fatal
	END
	printf 'continue\nquit\n' >"$work/debugger"
	# Bochs exits with 1 even if the guest powers off, so only the log tells how the tests went.
	local status=0
	TERM=vt100 timeout --foreground --kill-after 1 "${BOCHS_TIMEOUT:-1h}" bochs -q -f "$work/bochsrc" -rc "$work/debugger" </dev/null >"$work/bochs.log" 2>&1 &
	wait $! || status=$?
	case $status in 124 | 137) fail "the guest timed out: see $log, or raise BOCHS_TIMEOUT" ;; esac
	[ -s "$log" ] || fail "the guest did not start: $(tail "$work/bochs.log")"
}

untested=$(go run ./internal/test/untested)
if [[ -n ${BOCHS:-} || $untested == *avx512* ]]; then
	echo "testing AVX-512 under Bochs, which takes some minutes; the output goes to $log"
	emulated
else
	echo "testing AVX-512 natively; the output goes to $log"
	native >"$log" 2>&1
fi

if ! grep -q '^all packages passed' "$log"; then
	sed -E '/^ *(=== |--- (PASS|SKIP))|LEFT OUT/d; /^goroutine / { N; N; q }' "$log" | tail -n 30 >&2
	fail "a test failed or crashed: see $log"
fi
! grep -m 1 'LEFT OUT: avx512' "$log" || fail "the tests did not use AVX-512: see $log"
for package in "${packages[@]}"; do
	passed=$(awk -v want="$package" '/^package / { p = $2 } p == want && /--- PASS: .*\/avx512/ { n++ } END { print n + 0 }' "$log")
	[ "$passed" -gt 0 ] || fail "no test of $package used AVX-512: it needs one that calls skip.InstructionSet"
	echo "ok  $package, subtests with AVX-512: $passed"
done
echo "$hash" >tools/avx512.sum
