package gpu

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"unsafe"
)

// A Stream launches kernels on a device, and owns the GPU memory that they use. All calls that take a
// Stream must run inside its method Do. Streams that share a Driver must take turns.
type Stream struct {
	driver Driver
	// buffers holds all allocations, sorted by address.
	buffers []Buffer
	// outgrown lists the allocations that Grow has replaced. They stay valid until Do returns, because
	// the caller may still hold slices of them.
	outgrown []Buffer
	// scratchBySlot is temporary memory, which the next operation may overwrite.
	scratchBySlot [][]byte
	// tables holds the device slices of the function table, by their contents.
	tables map[string][]byte
	// kernels holds the compiled kernels by the key of their launch.
	kernels map[string]Kernel
	launch  launch
}

// NewStream returns a Stream that has no memory yet.
func NewStream(d Driver) *Stream {
	return &Stream{driver: d, tables: map[string][]byte{}, kernels: map[string]Kernel{}}
}

// A failure carries a device's error up to Stream.Do, as a panic.
type failure struct{ err error }

// Do calls f, and returns the first error of the device. That error ends f immediately, so afterwards the
// contents of all device slices are undefined.
func (s *Stream) Do(f func()) (err error) {
	defer func() {
		for _, b := range s.outgrown {
			s.free(b)
		}
		s.outgrown = nil
		switch v := recover().(type) {
		case nil:
		case failure:
			err = v.err
		default:
			panic(v)
		}
	}()
	f()
	return nil
}

// Abort ends the running call of Do with err, unless err is nil.
func (s *Stream) Abort(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// Release frees all memory of the Stream. Its device slices and plans must not be used again.
func (s *Stream) Release() {
	for _, b := range s.buffers {
		s.driver.Free(b)
	}
	*s = *NewStream(s.driver)
}

// maxBufferElements is the length of the longest device slice, because the kernels index with int32.
const maxBufferElements = math.MaxInt32

// Allocate returns a device slice of n undefined elements. It is nil if n is 0.
func Allocate[T any](s *Stream, n int) []T {
	if n == 0 {
		return nil
	}
	if n > maxBufferElements {
		s.Abort(fmt.Errorf("%w: a tensor has %d elements, and the limit is %d", ErrOutOfMemory, n, maxBufferElements))
	}
	b, err := s.driver.Allocate(n * sizeOf[T]())
	s.Abort(err)
	s.buffers = slices.Insert(s.buffers, s.indexAfter(addressOf(b.Addresses)), b)
	return sliceOf[T](b.Addresses)
}

// Grow sets *buffer to a device slice of n undefined elements, and returns it. It allocates only if the
// slice's capacity is too small.
func Grow[T any](s *Stream, buffer *[]T, n int) []T {
	if cap(*buffer) < n {
		if *buffer != nil {
			b, _ := s.locate(addressOf(*buffer))
			s.outgrown = append(s.outgrown, b)
		}
		*buffer = Allocate[T](s, n)
	}
	*buffer = (*buffer)[:n]
	return *buffer
}

// Upload copies values from the CPU's memory to the start of the device slice to.
func Upload[T any](s *Stream, to, values []T) {
	if len(values) > 0 {
		b, offset := s.locate(addressOf(to[:len(values)]))
		s.Abort(s.driver.Write(b, offset, bytesOf(values)))
	}
}

// Store copies values into *buffer, which it grows if necessary. It returns that device slice, or nil if
// there are no values.
func Store[T any](s *Stream, buffer *[]T, values []T) []T {
	if len(values) == 0 {
		return nil
	}
	Upload(s, Grow(s, buffer, len(values)), values)
	return *buffer
}

// Download waits for the device, and fills to with the first elements of the device slice from.
func Download[T any](s *Stream, to, from []T) {
	if len(to) > 0 {
		b, offset := s.locate(addressOf(from[:len(to)]))
		s.Abort(s.driver.Read(b, offset, bytesOf(to)))
	}
}

// scratch returns n elements of temporary memory. An operation numbers its temporary tensors from 0, and
// the slice is valid until the next call for the same slot.
func scratch[T any](s *Stream, slot, n int) []T {
	for len(s.scratchBySlot) <= slot {
		s.scratchBySlot = append(s.scratchBySlot, nil)
	}
	if old := s.scratchBySlot[slot]; len(old) < n*sizeOf[T]() {
		s.scratchBySlot[slot] = nil
		if old != nil {
			b, _ := s.locate(addressOf(old))
			s.free(b)
		}
		s.scratchBySlot[slot] = bytesOf(Allocate[T](s, n))
	}
	return sliceOf[T](s.scratchBySlot[slot])[:n]
}

// table returns a read-only copy of values in GPU memory. Equal values are uploaded only once, and stay
// until Release. So they should depend only on shapes and on the boundaries of micro-batches.
func table[T any](s *Stream, values []T) []T {
	stored, ok := s.tables[string(bytesOf(values))]
	if !ok {
		stored = bytesOf(Store(s, new([]T), values))
		s.tables[string(bytesOf(values))] = stored
	}
	return sliceOf[T](stored)
}

// indexAfter returns the index of the first buffer that begins after the address.
func (s *Stream) indexAfter(address uintptr) int {
	i, _ := slices.BinarySearchFunc(s.buffers, address+1, func(b Buffer, a uintptr) int { return cmp.Compare(addressOf(b.Addresses), a) })
	return i
}

// locate returns the buffer that contains an address, and the address's offset in bytes.
func (s *Stream) locate(address uintptr) (b Buffer, offset int) {
	if i := s.indexAfter(address); i > 0 {
		b = s.buffers[i-1]
	}
	if address-addressOf(b.Addresses) >= uintptr(len(b.Addresses)) {
		panic("gpu: a slice is not in this stream's GPU memory")
	}
	return b, int(address - addressOf(b.Addresses))
}

func (s *Stream) free(b Buffer) {
	i := s.indexAfter(addressOf(b.Addresses))
	s.buffers = slices.Delete(s.buffers, i-1, i)
	s.driver.Free(b)
}

func sizeOf[T any]() int { return int(unsafe.Sizeof(*new(T))) }

func addressOf[T any](v []T) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(v))) }

func bytesOf[T any](v []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), len(v)*sizeOf[T]())
}

func sliceOf[T any](b []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/sizeOf[T]())
}
