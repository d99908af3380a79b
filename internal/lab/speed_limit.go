package lab

import (
	"context"
	"math"
	"time"

	"convoy/internal/system/host"
	"convoy/kernels"
)

// A Limit is the shortest time that the machine allows for one direction of a layer: that of its
// arithmetic at the peak, or that of moving its operands once, whichever is longer (Williams,
// Waterman and Patterson, "Roofline", 2009).
type Limit struct {
	Bound          string  `json:"bound_by"`   // ArithmeticBound or MemoryBound
	Operations     int     `json:"operations"` // of the algorithm in use
	Bytes          int     `json:"bytes"`
	BytesPerSecond float64 `json:"bytes_per_second"` // of these operands, in the cache that they fit
	Seconds        float64 `json:"seconds"`
	Share          float64 `json:"limit_share"` // Seconds over the median
}

// These are the possible bottlenecks of a layer.
const (
	ArithmeticBound = "arithmetic"
	MemoryBound     = "memory"
)

// newLimit returns the limit of a direction that took the given seconds.
func newLimit(operations, bytes int, gflops, bytesPerSecond, seconds float64) *Limit {
	l := &Limit{Bound: ArithmeticBound, Operations: operations, Bytes: bytes, BytesPerSecond: bytesPerSecond, Seconds: float64(operations) / gflops / 1e9}
	if moving := float64(bytes) / bytesPerSecond; moving > l.Seconds {
		l.Bound, l.Seconds = MemoryBound, moving
	}
	l.Share = l.Seconds / seconds
	return l
}

// limits has the measured layers by their geometry.
type limits map[any]LayerResult

// training returns the throughput, in images per second, of a network's layers at their limits.
// The images need no gradient.
func (m limits) training(layers []Layer) float64 {
	seconds := 0.0
	for i, l := range layers {
		r := m[l.geometry()]
		if i == 0 {
			r.BackwardData.Limit = nil
		}
		for _, limit := range []*Limit{r.Forward.Limit, r.BackwardData.Limit, r.BackwardWeights.Limit} {
			if limit != nil {
				seconds += limit.Seconds / float64(r.Batch)
			}
		}
	}
	return 1 / seconds
}

// traffic is the memory that a direction must read and write.
type traffic struct{ read, written [][]float32 }

func reading(operands ...[]float32) traffic { return traffic{read: operands} }

func (t traffic) writing(operands ...[]float32) traffic { return traffic{t.read, operands} }

func (t traffic) bytes() (n int) {
	for _, operands := range [][][]float32{t.read, t.written} {
		for _, v := range operands {
			n += 4 * len(v)
		}
	}
	return n
}

const (
	lineFloats = 16       // of a cache line
	turnBytes  = 16 << 10 // after which a thread returns to the first operand
	callBytes  = 8 << 20  // that make the start of the threads negligible
)

// bandwidth returns the most bytes per second at which the pool moves t again and again, as the
// measurement of a layer does. So the operands lie in the same cache as they do there, and no
// sizes of caches need to be known, which virtual machines share. It spoils what t writes.
func (t traffic) bandwidth(ctx context.Context, pool *kernels.Pool, total time.Duration) (float64, error) {
	threads, bytes := pool.Threads(), t.bytes()
	turns, repeats := bytes/threads/turnBytes+1, callBytes/bytes+1
	seen := make([]uint32, threads) // keeps the compiler from removing the loads
	seconds, err := sample(ctx, total, func() {
		pool.Run(threads, func(thread int) {
			var bits uint32
			for range repeats {
				for turn := range turns {
					bits |= t.move(thread*turns+turn, threads*turns)
				}
			}
			seen[thread] = bits
		})
	})
	if err != nil {
		return 0, err
	}
	return float64(repeats*bytes) / seconds[0], nil
}

// move reads or writes one float of each cache line in a part of each operand. That moves the whole
// line, and costs the same with every instruction set. It returns the bits that it has read.
func (t traffic) move(part, parts int) (bits uint32) {
	lines := func(v []float32) []float32 {
		n := (len(v) + lineFloats - 1) / lineFloats
		return v[part*n/parts*lineFloats : min((part+1)*n/parts*lineFloats, len(v))]
	}
	for _, v := range t.read {
		for v, i := lines(v), 0; i < len(v); i += lineFloats {
			bits |= math.Float32bits(v[i])
		}
	}
	for _, v := range t.written {
		for v, i := lines(v), 0; i < len(v); i += lineFloats {
			v[i] = 1
		}
	}
	return bits
}

// MemoryBytes is the size with which the bandwidth of the main memory is measured.
const MemoryBytes = 256 << 20

// memoryBandwidth returns the bytes per second at which the pool reads MemoryBytes, or 0 if they
// do not fit into memory.
func memoryBandwidth(ctx context.Context, pool *kernels.Pool) (float64, error) {
	if host.Afford("", MemoryBytes, "") != nil {
		return 0, nil
	}
	v := kernels.Floats(MemoryBytes / 4)
	traffic{}.writing(v).move(0, 1) // pages that were never written are all one page of zeros
	return reading(v).bandwidth(ctx, pool, 50*time.Millisecond)
}
