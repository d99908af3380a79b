// Package isa chooses the instruction set of the inner loops, and has the arithmetic of their
// generic versions.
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

// A Set is an instruction set. All give bit-identical results, and differ only in speed.
type Set int

// Generic is the reference in Go. The names are the suffixes of the functions in package simd.
const (
	Generic Set = iota
	NEON
	AVX2
	AVX512
	sets = iota
)

func (s Set) String() string { return [...]string{"generic", "neon", "avx2", "avx512"}[s] }

// A Table has some inner loops for each instruction set. A package declares it with the generic
// loops, and its generated files loops_*.go add the others.
type Table[T any] [sets]T

// Active returns the loops of the set in use.
func (t *Table[T]) Active() *T { return &t[Active] }

// Typed gives a loop of package simd the type of its argument. Both types of function take one
// pointer, so the result is the same function value, and a call passes through no wrapper.
func Typed[T any](loop func(unsafe.Pointer)) func(*T) { return *(*func(*T))(unsafe.Pointer(&loop)) }

// Available lists the sets that this machine can run, the fastest first. The last is Generic.
var Available = func() (sets []Set) {
	x := &cpu.X86
	if assembled && x.HasAVX512F && x.HasAVX512BW && x.HasAVX512DQ && x.HasAVX512VL {
		sets = append(sets, AVX512)
	}
	if assembled && x.HasAVX2 && x.HasFMA {
		sets = append(sets, AVX2)
	}
	if assembled && runtime.GOARCH == "arm64" {
		sets = append(sets, NEON)
	}
	return append(sets, Generic)
}()

// Variable is the environment variable that selects a set by name.
const Variable = "CONVOY_KERNELS"

// Active is the set in use. Tests change it.
var Active, _ = Choose(os.Getenv(Variable))

// Choose returns the fastest set unless name is that of another one.
func Choose(name string) (Set, error) {
	var names []string
	for _, s := range Available {
		if name == "" || name == s.String() {
			return s, nil
		}
		names = append(names, s.String())
	}
	return Available[0], fmt.Errorf("%s=%q: this machine has the kernels %s: name one of them, or unset the variable for the fastest", Variable, name, strings.Join(names, ", "))
}

// At returns the address of the i-th float32 after p plus some bytes.
func At(p unsafe.Pointer, bytes uintptr, i int) *float32 {
	return (*float32)(unsafe.Add(p, int(bytes)+4*i))
}

// Flag returns 1 or 0, as the arguments of loops have it.
func Flag(set bool) uintptr {
	if set {
		return 1
	}
	return 0
}

// FMA returns x·y + z rounded once, as the FMA instruction of every machine
// does; only a NaN may have other bits. The product of two float32 is exact in
// float64. The sum is rounded to odd in float64, so that the rounding to
// float32 is the only one that counts (Boldo and Melquiond, "Emulation of a FMA
// and correctly rounded sums: proved algorithms using rounding to odd", 2008).
func FMA(x, y, z float32) float32 {
	p, c := float64(float64(x)*float64(y)), float64(z)
	s := p + c
	// Rounding twice can err only if s lies halfway between two float32. Such an s ends in at
	// least 28 zero bits. Unlike the tests below, this one is easy to predict.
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
