// Command untested prints a line for each amd64 instruction set that `go test` skips on this
// machine, because `go test` shows skipped tests only with -v. `make arm64` reports on NEON.
package main

import (
	"fmt"

	"golang.org/x/sys/cpu"

	"convoy/internal/test/skip"
)

func main() {
	x := &cpu.X86
	if !x.HasAVX512F || !x.HasAVX512BW || !x.HasAVX512DQ || !x.HasAVX512VL {
		fmt.Println(skip.Untested("avx512"))
	} else {
		if !x.HasAVX512VBMI {
			fmt.Println(skip.Untested("avx512vbmi"))
		}
		if !x.HasAVX512VNNI {
			fmt.Println(skip.Untested("avx512vnni"))
		}
	}
	if !x.HasAVX2 || !x.HasFMA {
		fmt.Println(skip.Untested("avx2"))
	}
}
