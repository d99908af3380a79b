package state

import (
	"fmt"

	"convoy/internal/numeric/floats"
)

// MaxChunks is the largest number of chunks that a message may announce for one
// gradient. It allows 2³¹ floats in chunks of 4 kB, and bounds the memory that
// a malformed message can make the receiver allocate.
const MaxChunks = 1 << 21

// A Reassembler rebuilds a vector of floats from its chunks, which may arrive
// in any order and may repeat. If the vector has only one chunk, the
// Reassembler uses that chunk's memory instead of copying it. It is not safe
// for concurrent use.
type Reassembler struct {
	data []float32
	// buffer is the pooled, reference-counted memory that holds the reassembled
	// vector, or nil.
	buffer        *floats.Buffer
	chunkReceived []bool
	receivedCount int
	// receivedSuffixFirstChunk is the lowest chunk index from which all chunks up to
	// the end of the vector have arrived.
	receivedSuffixFirstChunk int
}

// NewReassembler returns an empty Reassembler for a vector that arrives in
// chunkCount chunks.
func NewReassembler(chunkCount int) *Reassembler {
	return &Reassembler{chunkReceived: make([]bool, chunkCount), receivedSuffixFirstChunk: chunkCount}
}

// ChunkCount returns the total number of chunks of the vector, including those that
// have not arrived.
func (r *Reassembler) ChunkCount() int { return len(r.chunkReceived) }

// ReceivedChunkCount returns the number of different chunks of the vector that have
// arrived.
func (r *Reassembler) ReceivedChunkCount() int { return r.receivedCount }

// IsComplete reports whether all chunks of the vector have arrived.
func (r *Reassembler) IsComplete() bool { return r.receivedCount == len(r.chunkReceived) }

// ReceivedSuffixStart returns the lowest element offset from which the vector has
// arrived up to its end. It is 0 if the vector is complete.
func (r *Reassembler) ReceivedSuffixStart() int {
	return ChunkStart(len(r.data), len(r.chunkReceived), r.receivedSuffixFirstChunk)
}

// Data returns the vector, in which only the chunks that have arrived are
// valid. Do not write to it, because it may share the memory of a message.
func (r *Reassembler) Data() []float32 { return r.data }

// Buffer returns the pooled, reference-counted memory that holds the
// reassembled vector, or nil.
func (r *Reassembler) Buffer() *floats.Buffer { return r.buffer }

// RetainMessageBuffer takes a reference to a message's pooled buffer if the reassembled
// vector uses that memory. That is the case only if the vector arrived in a
// single chunk.
func (r *Reassembler) RetainMessageBuffer(b *floats.Buffer) {
	if len(r.chunkReceived) == 1 && r.IsComplete() && r.buffer == nil {
		b.Retain()
		r.buffer = b
	}
}

// AddChunk stores one chunk of a vector of vectorLen floats, and reports whether the
// chunk was new. A repeated chunk is ignored.
func (r *Reassembler) AddChunk(vectorLen, chunkCount, chunkIndex int, chunk []float32) (isNew bool, err error) {
	if chunkCount != len(r.chunkReceived) || chunkIndex < 0 || chunkIndex >= chunkCount {
		return false, fmt.Errorf("chunk %d of %d for a vector of %d chunks", chunkIndex, chunkCount, len(r.chunkReceived))
	}
	low, high := ChunkRange(vectorLen, chunkCount, chunkIndex)
	if len(chunk) != high-low {
		return false, fmt.Errorf("chunk %d of %d has %d floats, want %d", chunkIndex, chunkCount, len(chunk), high-low)
	}
	if r.chunkReceived[chunkIndex] {
		return false, nil
	}
	r.chunkReceived[chunkIndex] = true
	r.receivedCount++
	for r.receivedSuffixFirstChunk > 0 && r.chunkReceived[r.receivedSuffixFirstChunk-1] {
		r.receivedSuffixFirstChunk--
	}
	if chunkCount == 1 {
		r.data = chunk
		return true, nil
	}
	if r.data == nil {
		r.buffer = floats.GetBuffer(vectorLen)
		r.data = r.buffer.Floats
	}
	copy(r.data[low:high], chunk)
	return true, nil
}
