// Package isa chooses the instruction set of the kernels' inner loops. It also has the arithmetic of
// their generic versions in pure Go, most importantly an exact FMA.
//
// Start with Table, in which each package registers its inner loops, and Active. To run the tests:
// go test ./kernels/internal -run FMA
package isa

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"unsafe"

	"golang.org/x/sys/cpu"
)

// A Set is a SIMD instruction set. All sets give bit-identical results, and differ only in speed.
type Set int

// The instruction sets. Generic is the reference implementation in pure Go. The other names are the
// suffixes of the assembly functions in package simd.
const (
	Generic Set = iota
	NEON
	AVX2
	AVX512
	numSets = iota
)

func (s Set) String() string { return [...]string{"generic", "neon", "avx2", "avx512"}[s] }

// A Table is a dispatch table, which holds a package's inner loops for each instruction set. The package
// declares it with the generic loops, and the package's generated files loops_*.go add the assembly
// loops.
type Table[T any] [numSets]T

// Active returns the table's inner loops for the instruction set in use.
func (t *Table[T]) Active() *T { return &t[Active] }

// Typed converts an assembly function of package simd, which takes an unsafe.Pointer, to a function that
// takes a *T. Both types take one pointer, so the result is the same function value, and a call needs no
// wrapper.
func Typed[T any](loop func(unsafe.Pointer)) func(*T) { return *(*func(*T))(unsafe.Pointer(&loop)) }

// Available lists the instruction sets that this CPU can run, the fastest first. The last is Generic.
var Available = func() (sets []Set) {
	x := &cpu.X86
	if assemblyEnabled && x.HasAVX512F && x.HasAVX512BW && x.HasAVX512DQ && x.HasAVX512VL {
		sets = append(sets, AVX512)
	}
	if assemblyEnabled && x.HasAVX2 && x.HasFMA {
		sets = append(sets, AVX2)
	}
	if assemblyEnabled && runtime.GOARCH == "arm64" {
		sets = append(sets, NEON)
	}
	return append(sets, Generic)
}()

// OverrideEnvVariable is the name of the environment variable that selects an instruction set.
const OverrideEnvVariable = "CONVOY_KERNELS"

// Active is the instruction set in use. It is chosen at start-up, and only tests change it.
var Active, _ = SetByNameOrFastest(os.Getenv(OverrideEnvVariable))

// SetByNameOrFastest returns the instruction set with the given name, or the fastest one if name is empty. If
// this CPU has no such set, SetByNameOrFastest returns the fastest set and an error.
func SetByNameOrFastest(name string) (Set, error) {
	var names []string
	for _, s := range Available {
		if name == "" || name == s.String() {
			return s, nil
		}
		names = append(names, s.String())
	}
	return Available[0], fmt.Errorf("%s=%q: this machine has the kernels %s: name one of them, or unset the variable for the fastest", OverrideEnvVariable, name, strings.Join(names, ", "))
}

// Float32At returns the address of the i-th float32 in the array that begins
// byteOffset bytes after p.
func Float32At(p unsafe.Pointer, byteOffset uintptr, i int) *float32 {
	return (*float32)(unsafe.Add(p, int(byteOffset)+4*i))
}

// BoolToUintptr converts a bool to 1 or 0, the form in which the assembly loops take flags.
func BoolToUintptr(set bool) uintptr {
	if set {
		return 1
	}
	return 0
}

// FMA returns x·y + z rounded once, as the FMA instruction of every CPU
// does; only a NaN may have other bits. The product of two float32 is exact in
// float64. The sum is rounded to odd in float64, so that the rounding to
// float32 is the only one that counts (Boldo and Melquiond, "Emulation of a FMA
// and correctly rounded sums: proved algorithms using rounding to odd", 2008).
func FMA(x, y, z float32) float32 {
	p, c := float64(float64(x)*float64(y)), float64(z)
	s := p + c
	// Double rounding can be wrong only if s lies halfway between two float32 values. Such an s ends in
	// at least 28 zero bits. This branch comes first because the CPU predicts it better than the ones
	// below.
	if math.Float64bits(s)&(1<<28-1) != 0 {
		return float32(s)
	}
	t := s - p
	e := (p - (s - t)) + (c - t) // s + e is p + c exactly
	if e != 0 && !math.IsInf(s, 0) && s == s {
		if b := math.Float64bits(s); b&1 == 0 {
			if (e > 0) == (s > 0) {
				b++
			} else {
				b--
			}
			s = math.Float64frombits(b)
		}
	}
	return float32(s)
}
