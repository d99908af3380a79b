package gpu

import "errors"

// A Driver gives access to one device. It executes writes, launches and reads in the order of the calls.
// It is not safe for concurrent use.
type Driver interface {
	// ID returns the value of the flag --device that selects the device, and Name its name for display.
	ID() string
	Name() string
	// Allocate returns a buffer of the given size, whose contents are undefined.
	Allocate(bytes int) (Buffer, error)
	// Free releases a buffer once the kernels that were launched with it have finished.
	Free(b Buffer)
	// Write copies data into a buffer, from the byte offset on. The caller may change data afterwards.
	Write(to Buffer, offset int, data []byte) error
	// Read waits for all earlier calls, and copies from a buffer into data.
	Read(from Buffer, offset int, data []byte) error
	// Compile returns the kernel named EntryPoint of an OpenCL C program.
	Compile(source string) (Kernel, error)
	// Launch enqueues a kernel. Its first argument is the array scalars, and the others are the buffers.
	// The zero Buffer is a null pointer.
	Launch(k Kernel, groups, groupSize int, scalars []uint32, buffers []Buffer) error
}

// EntryPoint is the name of the only kernel in each program that a Driver compiles.
const EntryPoint = "entry"

// A Kernel is a Driver's handle of a compiled kernel.
type Kernel uintptr

// A Buffer is an allocation in a device's memory.
type Buffer struct {
	Handle uintptr
	// Addresses is a range of this process's address space that stands for the buffer. It is reserved,
	// but not readable or writable.
	Addresses []byte
}

// ErrOutOfMemory is wrapped by a Driver's errors if the device's memory does not suffice. Some devices
// allocate on first use, so any call may return it.
var ErrOutOfMemory = errors.New("out of GPU memory")
