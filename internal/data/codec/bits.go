package codec

import (
	"bytes"
	"encoding/binary"
)

// reader reads bits, the highest first. Beyond its data it reads zeros.
type reader struct {
	data   []byte // with padding
	next   int    // the first byte that is not in window
	window uint64 // the next bits, from the top
	have   uint   // of them
}

var padding [16]byte

// start begins to read data, which must be the reader's own.
func (r *reader) start(data []byte) { *r = reader{data: append(data, padding[:]...)} }

// startStuffed begins to read a JPEG's coded data, in which a 0 follows each byte 0xff. It
// returns the rest of the file from the next marker on.
func (r *reader) startStuffed(file []byte) (rest []byte) {
	data := r.data[:0]
	for {
		i := bytes.IndexByte(file, 0xff)
		if i < 0 {
			i = len(file)
		}
		if i+1 >= len(file) || file[i+1] != 0 {
			r.start(append(data, file[:i]...))
			return file[i:]
		}
		data, file = append(data, file[:i+1]...), file[i+2:]
	}
}

// fill leaves at least 56 bits in the window.
func (r *reader) fill() {
	r.window |= binary.BigEndian.Uint64(r.data[min(r.next, len(r.data)-8):]) >> (r.have & 63)
	r.next += int(63-r.have) >> 3
	r.have |= 56
}

// take returns the next n bits, which must be in the window.
func (r *reader) take(n uint) int32 {
	v := r.window >> 1 >> ((63 - n) & 63)
	r.window, r.have = r.window<<(n&63), r.have-n
	return int32(v)
}

// signed returns a JPEG's number of n bits. It is negative if the first is 0.
func (r *reader) signed(n uint) int32 {
	negative := int32(^int64(r.window) >> 63)
	return r.take(n) + negative&(1-1<<(n&31))
}

// read is take for bits that may not be in the window.
func (r *reader) read(n uint) int32 {
	r.fill()
	return r.take(n)
}

// taken returns the number of bits that were taken.
func (r *reader) taken() int { return 8*r.next - int(r.have) }

// overrun reports whether more bits were taken than the data has.
func (r *reader) overrun() bool { return r.taken() > 8*(len(r.data)-len(padding)) }

// writer appends bits to data, the highest first.
type writer struct {
	data    []byte
	pending uint64
	have    uint // bits in pending
}

// put writes v as n bits, at most 32.
func (w *writer) put(v uint32, n uint) {
	w.pending, w.have = w.pending<<(n&63)|uint64(v), w.have+n
	if w.have >= 32 {
		w.have -= 32
		w.data = binary.BigEndian.AppendUint32(w.data, uint32(w.pending>>(w.have&63)))
	}
}

// finish fills the last byte with ones and returns the data.
func (w *writer) finish() []byte {
	missing := -w.have & 7
	for w.put(1<<missing-1, missing); w.have > 0; w.have -= 8 {
		w.data = append(w.data, byte(w.pending>>(w.have-8)))
	}
	return w.data
}
