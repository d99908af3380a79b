package opencl

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

// A Device is a processor that OpenCL offers.
type Device struct {
	// ID names the device for Open: gpu:0, gpu:1 and so on.
	ID string
	// Name and DriverVersion are as the driver reports them.
	Name, DriverVersion string
	// IsGPU is false for a driver that computes on the CPU, such as PoCL, which is useful only for tests.
	IsGPU       bool
	MemoryBytes int64
	// Problem says why the device cannot give the CPU's results. It is empty if the device is usable.
	Problem string

	platform       vendorPlatform
	handle         uintptr
	maxBufferBytes int64
}

// These are the properties of a device that clGetDeviceInfo returns.
const (
	deviceType              = 0x1000
	deviceMaxWorkGroupSize  = 0x1004
	deviceMaxMemAllocSize   = 0x1010
	deviceSingleFPConfig    = 0x101B
	deviceGlobalMemSize     = 0x101F
	deviceLocalMemSize      = 0x1023
	deviceCompilerAvailable = 0x1028
	deviceName              = 0x102B
	driverVersion           = 0x102D
	deviceDoubleFPConfig    = 0x1032
)

// These are bits of a device's type, and of its floating-point configuration.
const (
	typeGPU = 1 << 2
	typeAll = 0xFFFFFFFF

	fpSubnormals       = 1 << 0
	fpFMA              = 1 << 5
	fpRoundedDivisions = 1 << 7
)

// The kernels need work-groups of this size, with this much local memory.
const (
	minWorkGroupSize    = 256
	minLocalMemoryBytes = 32 << 10
)

// Devices lists the machine's OpenCL devices, with GPUs first, and larger memory before smaller. If there
// are none, the error says why.
func Devices() ([]Device, error) { return devices() }

var devices = sync.OnceValues(func() ([]Device, error) {
	defer saveSignalHandlers()()
	platforms, loaderErr := loaderPlatforms()
	// NVIDIA's containers have the driver's library, but often no loader, or no file that registers the
	// driver with it. Other machines lack the library, which is no error.
	unregistered, _ := driverPlatforms(nvidiaLibrary)
	var list []Device
	for _, p := range unregistered {
		if !slices.ContainsFunc(platforms, func(known vendorPlatform) bool { return known.id == p.id }) {
			platforms = append(platforms, p)
		}
	}
	for _, p := range platforms {
		list = append(list, p.devices()...)
	}
	slices.SortStableFunc(list, func(a, b Device) int { return cmp.Compare(b.rank(), a.rank()) })
	for i := range list {
		list[i].ID = fmt.Sprintf("gpu:%d", i)
	}
	switch {
	case len(list) > 0:
		return list, nil
	case errors.Is(loaderErr, errNotBuiltIn):
		return nil, loaderErr
	case loaderErr != nil:
		return nil, fmt.Errorf("OpenCL is not installed (%w): install the GPU's driver with OpenCL", loaderErr)
	}
	return nil, errors.New("OpenCL finds no device: install the GPU's driver with OpenCL, and check that this account may use the GPU")
})

// errNotBuiltIn is wrapped by the error of a program that cannot load any library.
var errNotBuiltIn = errors.New("this program cannot use a GPU")

func (d Device) rank() int64 {
	if d.IsGPU {
		return d.MemoryBytes
	}
	return 0
}

// devices returns the platform's devices. A platform without any reports an error, which gives an empty list.
func (p vendorPlatform) devices() (list []Device) {
	var handles [maxListed]uintptr
	var n uint32
	if p.call(clGetDeviceIDs, p.id, typeAll, maxListed, uintptr(unsafe.Pointer(&handles)), uintptr(unsafe.Pointer(&n))) != nil {
		return nil
	}
	for _, handle := range handles[:min(n, maxListed)] {
		d := Device{platform: p, handle: handle}
		d.Name, d.DriverVersion = d.text(deviceName), d.text(driverVersion)
		d.IsGPU = d.number(deviceType)&typeGPU != 0
		d.MemoryBytes, d.maxBufferBytes = d.number(deviceGlobalMemSize), d.number(deviceMaxMemAllocSize)
		d.Problem = problemOf(d.number)
		list = append(list, d)
	}
	return list
}

// problemOf says why a device with the given numeric properties is unusable, or returns "".
func problemOf(property func(name uintptr) int64) string {
	switch float32Config := property(deviceSingleFPConfig); {
	case property(deviceCompilerAvailable) == 0:
		return "its driver has no compiler"
	case float32Config&fpSubnormals == 0:
		return "it flushes subnormal numbers to zero"
	case float32Config&fpFMA == 0:
		return "it has no fused multiply-add"
	case float32Config&fpRoundedDivisions == 0:
		return "it does not round divisions and square roots correctly"
	case property(deviceDoubleFPConfig) == 0:
		return "it lacks float64"
	case property(deviceMaxWorkGroupSize) < minWorkGroupSize:
		return fmt.Sprintf("its work-groups have fewer than %d work-items", minWorkGroupSize)
	case property(deviceLocalMemSize) < minLocalMemoryBytes:
		return fmt.Sprintf("it has less than %d KiB of local memory", minLocalMemoryBytes>>10)
	}
	return ""
}

// text returns a property that is a string. It is empty if the driver does not know the property.
func (d Device) text(name uintptr) string {
	value, _ := d.platform.info(clGetDeviceInfo, d.handle, name)
	return strings.Trim(string(value), "\x00 ")
}

// number returns a property that is an integer. It is 0 if the driver does not know the property.
func (d Device) number(name uintptr) int64 {
	value, _ := d.platform.info(clGetDeviceInfo, d.handle, name)
	return int64(binary.LittleEndian.Uint64(append(value, make([]byte, 8)...)))
}

// Open returns the driver of the device with the given ID, or of the first usable GPU for the name "gpu".
// The driver keeps compiled kernels in cacheFolder, unless that is empty. Open a device once in a process.
func Open(name, cacheFolder string) (*Driver, error) {
	list, err := Devices()
	if err != nil {
		return nil, err
	}
	d, err := choose(list, name)
	if err != nil {
		return nil, err
	}
	return d.Open(cacheFolder)
}

func choose(list []Device, name string) (Device, error) {
	var problems, others []string
	for _, d := range list {
		named := d.ID == name || name == "gpu" && d.IsGPU
		switch {
		case !named:
			others = append(others, fmt.Sprintf("%s (%s)", d.ID, d.Name))
		case d.Problem == "":
			return d, nil
		default:
			problems = append(problems, fmt.Sprintf("%s (%s) is unusable, because %s", d.ID, d.Name, d.Problem))
		}
	}
	if problems != nil {
		return Device{}, errors.New(strings.Join(problems, "; "))
	}
	if name == "gpu" {
		return Device{}, fmt.Errorf("OpenCL finds no real GPU, but for tests you can name %s", strings.Join(others, " or "))
	}
	return Device{}, fmt.Errorf("OpenCL finds no such device, only %s", strings.Join(others, ", "))
}
