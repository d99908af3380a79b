package state

import (
	"fmt"

	"convoy/internal/numeric/floats"
)

// MaxChunks is the largest number of chunks that a message may announce: 2³¹ floats in
// chunks of 4 kB.
const MaxChunks = 1 << 21

// Reassembler joins the chunks of a vector, which arrive in any order and may repeat. It does
// not copy a vector of one chunk.
type Reassembler struct {
	data   []float32
	buffer *floats.Buffer // the pooled memory behind data, or nil
	have   []bool
	count  int
	open   int // the chunks from this one on are there
}

// NewReassembler returns an empty vector of some chunks.
func NewReassembler(chunks int) *Reassembler {
	return &Reassembler{have: make([]bool, chunks), open: chunks}
}

// Chunks is the number of chunks of the whole vector.
func (a *Reassembler) Chunks() int { return len(a.have) }

// ReceivedChunks is the number of different chunks that have arrived.
func (a *Reassembler) ReceivedChunks() int { return a.count }

// Complete reports whether all chunks have arrived.
func (a *Reassembler) Complete() bool { return a.count == len(a.have) }

// ContiguousFrom is the place from which on the vector has arrived, 0 if it is complete.
func (a *Reassembler) ContiguousFrom() int { return Begin(len(a.data), len(a.have), a.open) }

// Data is the vector as far as it has arrived. Do not write to it: its memory may be a
// message's.
func (a *Reassembler) Data() []float32 { return a.data }

// Buffer holds the memory of Data, or is nil.
func (a *Reassembler) Buffer() *floats.Buffer { return a.buffer }

// Retain retains the buffer of a message if the vector is in its memory: it came in one
// chunk.
func (a *Reassembler) Retain(b *floats.Buffer) {
	if len(a.have) == 1 && a.Complete() && a.buffer == nil {
		b.Retain()
		a.buffer = b
	}
}

// Add adds chunk i of a vector of n floats. fresh reports whether it was new.
func (a *Reassembler) Add(n, chunks, i int, chunk []float32) (fresh bool, err error) {
	if chunks != len(a.have) || i < 0 || i >= chunks {
		return false, fmt.Errorf("chunk %d of %d for a vector of %d chunks", i, chunks, len(a.have))
	}
	low, high := ChunkRange(n, chunks, i)
	if len(chunk) != high-low {
		return false, fmt.Errorf("chunk %d of %d has %d floats, want %d", i, chunks, len(chunk), high-low)
	}
	if a.have[i] {
		return false, nil
	}
	a.have[i] = true
	a.count++
	for a.open > 0 && a.have[a.open-1] {
		a.open--
	}
	if chunks == 1 {
		a.data = chunk
		return true, nil
	}
	if a.data == nil {
		a.buffer = floats.GetBuffer(n)
		a.data = a.buffer.Floats
	}
	copy(a.data[low:high], chunk)
	return true, nil
}
