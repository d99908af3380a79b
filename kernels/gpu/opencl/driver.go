package opencl

import (
	"fmt"
	"slices"
	"unsafe"

	"convoy/kernels/gpu"
)

// A Driver implements gpu.Driver for one device, with one in-order command queue. It lives as long as the
// process.
type Driver struct {
	*api
	device         Device
	context, queue uintptr
	allocatedBytes int64
	// pendingWrites keeps the copies of small writes alive until the device has read them.
	pendingWrites [][]byte

	// cacheFolder holds compiled programs, or is empty if they are not kept.
	cacheFolder     string
	kernelsBySource map[string]gpu.Kernel
}

// Open is like the function Open, but ignores the device's Problem.
func (d Device) Open(cacheFolder string) (driver *Driver, err error) {
	defer saveSignalHandlers()()
	driver = &Driver{api: d.platform.api, device: d, cacheFolder: cacheFolder, kernelsBySource: map[string]gpu.Kernel{}}
	if driver.context, err = driver.create(clCreateContext, 0, 1, uintptr(unsafe.Pointer(&d.handle)), 0, 0); err == nil {
		driver.queue, err = driver.create(clCreateCommandQueue, driver.context, d.handle, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s (%s): %w", d.ID, d.Name, err)
	}
	return driver, nil
}

// ID returns the device's ID, such as gpu:0.
func (d *Driver) ID() string { return d.device.ID }

// Name returns the device's name, as its driver reports it.
func (d *Driver) Name() string { return d.device.Name }

// usableMemoryPercent is the share of a device's memory that buffers may take. The rest is for the driver
// and the display. Beyond the device's size, some drivers report no error, but swap to the host's memory.
const usableMemoryPercent = 90

// Allocate implements gpu.Driver.
func (d *Driver) Allocate(bytes int) (gpu.Buffer, error) {
	const readWrite = 1
	total := d.allocatedBytes + int64(bytes)
	if int64(bytes) > d.device.maxBufferBytes {
		return gpu.Buffer{}, fmt.Errorf("%w: a tensor has %d MiB, and the driver allows %d MiB", gpu.ErrOutOfMemory, bytes>>20, d.device.maxBufferBytes>>20)
	}
	if total > d.device.MemoryBytes*usableMemoryPercent/100 {
		return gpu.Buffer{}, fmt.Errorf("%w: more than %d MiB are needed, and the device has %d MiB", gpu.ErrOutOfMemory, total>>20, d.device.MemoryBytes>>20)
	}
	addresses, err := reserveAddresses(bytes)
	if err != nil {
		return gpu.Buffer{}, fmt.Errorf("%w: reserve addresses: %w", gpu.ErrOutOfMemory, err)
	}
	handle, err := d.create(clCreateBuffer, d.context, readWrite, uintptr(bytes), 0)
	if err != nil {
		releaseAddresses(addresses)
		return gpu.Buffer{}, err
	}
	d.allocatedBytes = total
	return gpu.Buffer{Handle: handle, Addresses: addresses}, nil
}

// Free implements gpu.Driver.
func (d *Driver) Free(b gpu.Buffer) {
	_ = d.call(clReleaseMemObject, b.Handle) // it fails only if the device is lost, which the next call reports
	releaseAddresses(b.Addresses)
	d.allocatedBytes -= int64(len(b.Addresses))
}

// maxCopiedWriteBytes is the size up to which Write copies its data and returns without waiting for the
// kernels before it. Copying larger data would take longer than the wait.
const maxCopiedWriteBytes = 1 << 20

// Write implements gpu.Driver.
func (d *Driver) Write(to gpu.Buffer, offset int, data []byte) error {
	waits := uintptr(1)
	if len(data) <= maxCopiedWriteBytes {
		data, waits = slices.Clone(data), 0
		d.pendingWrites = append(d.pendingWrites, data)
	}
	return d.call(clEnqueueWriteBuffer, d.queue, to.Handle, waits, uintptr(offset), uintptr(len(data)), uintptr(unsafe.Pointer(&data[0])), 0, 0, 0)
}

// Read implements gpu.Driver.
func (d *Driver) Read(from gpu.Buffer, offset int, data []byte) error {
	const waits = 1
	err := d.call(clEnqueueReadBuffer, d.queue, from.Handle, waits, uintptr(offset), uintptr(len(data)), uintptr(unsafe.Pointer(&data[0])), 0, 0, 0)
	if err == nil {
		d.pendingWrites = nil
	}
	return err
}

// Launch implements gpu.Driver.
func (d *Driver) Launch(k gpu.Kernel, groups, groupSize int, scalars []uint32, buffers []gpu.Buffer) error {
	if err := d.call(clSetKernelArg, uintptr(k), 0, uintptr(4*len(scalars)), uintptr(unsafe.Pointer(&scalars[0]))); err != nil {
		return err
	}
	for i := range buffers {
		handle := &buffers[i].Handle
		if err := d.call(clSetKernelArg, uintptr(k), uintptr(1+i), unsafe.Sizeof(*handle), uintptr(unsafe.Pointer(handle))); err != nil {
			return err
		}
	}
	workItems := groups * groupSize
	return d.call(clEnqueueNDRangeKernel, d.queue, uintptr(k), 1, 0, uintptr(unsafe.Pointer(&workItems)), uintptr(unsafe.Pointer(&groupSize)), 0, 0, 0)
}
