// Package digest computes digests of vectors and training states from their
// bits.
//
// A vector of float32 is divided into leaves of 64 KiB, as little-endian bytes.
// Each leaf is hashed with xxh3-128, which is as fast as memory and protects
// against accidents, not attackers. SHA-256 combines the hashes of the leaves.
package digest

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math"

	"github.com/zeebo/xxh3"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
)

// LeafFloats is the number of float32 values in a leaf. Changing it changes
// ArithmeticVersion. It is independent of the size of chunks on the wire.
const LeafFloats = 64 << 10 / 4

// Sum is a SHA-256 digest.
type Sum [sha256.Size]byte

func (s Sum) String() string { return hex.EncodeToString(s[:]) }

// IsZero reports whether s is the zero value, which stands for "no digest".
func (s Sum) IsZero() bool { return s == Sum{} }

// Parse reads the 64 hex digits that String prints.
func Parse(text string) (Sum, error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != sha256.Size {
		return Sum{}, fmt.Errorf("%q is not a digest: want %d hex digits", text, 2*sha256.Size)
	}
	return Sum(b), nil
}

// FromBytes reads a digest from a message; ok is false unless b has its length.
func FromBytes(b []byte) (s Sum, ok bool) {
	if len(b) != len(s) {
		return Sum{}, false
	}
	return Sum(b), true
}

// Of returns the SHA-256 of b.
func Of(b []byte) Sum { return sha256.Sum256(b) }

// Vector is an input of Tensors: a name and values.
type Vector struct {
	Name   string
	Floats []float32
}

// Tensors returns the digest of vectors, including their names and lengths. tag
// identifies the format. It hashes long vectors on all cores.
func Tensors(tag string, vectors ...Vector) Sum {
	hashed := make([]Hashed, len(vectors))
	for i, v := range vectors {
		leaves := make([]Leaf, Leaves(len(v.Floats)))
		threads.Split(len(leaves), leavesPerTask, func(low, high int) {
			for k := low; k < high; k++ {
				leaves[k] = LeafOf(LeafAt(v.Floats, k))
			}
		})
		hashed[i] = Hashed{v.Name, len(v.Floats), leaves}
	}
	return OfLeaves(tag, hashed...)
}

// leavesPerTask makes a task long enough to be worth a goroutine.
const leavesPerTask = 16

// A Leaf is the digest of LeafFloats values, or of fewer at the end of a
// vector.
type Leaf [16]byte

// LeafOf returns the digest of a leaf's values.
func LeafOf(v []float32) Leaf { return xxh3.Hash128(floats.Bytes(v)).Bytes() }

// Leaves returns the number of leaves for n values.
func Leaves(n int) int { return (n + LeafFloats - 1) / LeafFloats }

// LeafAt returns the values of leaf i of v.
func LeafAt(v []float32, i int) []float32 {
	return v[i*LeafFloats : min((i+1)*LeafFloats, len(v))]
}

// Hashed is a Vector given by the digests of its leaves, which callers can
// compute in parallel.
type Hashed struct {
	Name   string
	Len    int // floats
	Leaves []Leaf
}

// OfLeaves returns the same digest as Tensors, from leaves that are already
// digested.
func OfLeaves(tag string, vectors ...Hashed) Sum {
	h := sha256.New()
	writeText(h, tag)
	for _, v := range vectors {
		writeHead(h, v.Name, v.Len)
		for _, l := range v.Leaves {
			writeLeaf(h, l)
		}
	}
	return Sum(h.Sum(nil))
}

func writeHead(w io.Writer, name string, floats int) {
	writeText(w, name)
	writeUint(w, uint64(floats))
}

func writeLeaf(w io.Writer, l Leaf) { write(w, l[:]) }

// Gradient is the digest of a gradient: the xxh3-128, 16 bytes, of its leaves'
// digests and the Sums.
type Gradient [16]byte

// Sums holds the sums over a step's examples that accompany the gradient.
type Sums struct {
	Loss     float64
	Correct  int // examples whose label has the greatest logit
	Top5     int // examples for which fewer than 5 logits exceed the label's
	Examples int
}

// OfGradient returns the digest of a step's gradient together with its sums.
// The sums distinguish evaluations, whose gradients are empty.
func OfGradient(g []float32, s Sums) Gradient {
	leaves := make([]Leaf, Leaves(len(g)))
	for i := range leaves {
		leaves[i] = LeafOf(LeafAt(g, i))
	}
	return OfGradientLeaves(leaves, s)
}

// OfGradientLeaves returns the same digest as OfGradient, from leaves that are
// already digested.
func OfGradientLeaves(leaves []Leaf, s Sums) Gradient {
	b := make([]byte, 0, len(leaves)*len(Leaf{})+4*8)
	for _, l := range leaves {
		b = append(b, l[:]...)
	}
	for _, u := range [...]uint64{math.Float64bits(s.Loss), uint64(s.Correct), uint64(s.Top5), uint64(s.Examples)} {
		b = binary.LittleEndian.AppendUint64(b, u)
	}
	return xxh3.Hash128(b).Bytes()
}

// Chain0 returns c(0) = H(R, digest of state 0).
func Chain0(recipe, state Sum) Sum {
	h := sha256.New()
	writeText(h, "convoy chain 0")
	write(h, recipe[:])
	write(h, state[:])
	return Sum(h.Sum(nil))
}

// Next returns c(t+1) = H(c(t), digest of gradient t).
func Next(chain Sum, g Gradient) Sum {
	h := sha256.New()
	write(h, chain[:])
	write(h, g[:])
	return Sum(h.Sum(nil))
}

// Bytes returns the xxh3 of b, which detects accidental damage on the wire.
func Bytes(b []byte) uint64 { return xxh3.Hash(b) }

func writeText(w io.Writer, s string) {
	writeUint(w, uint64(len(s)))
	write(w, []byte(s))
}

func writeUint(w io.Writer, u uint64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], u)
	write(w, b[:])
}

// write writes to a hash, which never fails.
func write(w io.Writer, b []byte) {
	if _, err := w.Write(b); err != nil {
		panic(err)
	}
}
