// Package opencl implements gpu.Driver with OpenCL 1.2. It loads the GPU's driver at run time and without
// cgo, so a program builds and runs on machines that have no OpenCL.
//
// On Linux, loading a library needs the system's C library. The build tag static leaves that out, for
// programs that must run on any Linux, such as Alpine or an empty container. Such programs find no device.
//
// Start with Devices and Open in devices.go.
package opencl

import (
	"fmt"
	"unsafe"

	"convoy/kernels/gpu"
)

// A function is one of OpenCL's functions. Its value is the function's position in a driver's dispatch
// table, as the extension cl_khr_icd defines it.
type function int

const (
	clGetPlatformIDs          function = 0
	clGetDeviceIDs            function = 2
	clGetDeviceInfo           function = 3
	clCreateContext           function = 4
	clCreateCommandQueue      function = 9
	clCreateBuffer            function = 14
	clReleaseMemObject        function = 18
	clCreateProgramWithSource function = 26
	clCreateProgramWithBinary function = 27
	clReleaseProgram          function = 29
	clBuildProgram            function = 30
	clGetProgramInfo          function = 32
	clGetProgramBuildInfo     function = 33
	clCreateKernel            function = 34
	clSetKernelArg            function = 38
	clEnqueueReadBuffer       function = 48
	clEnqueueWriteBuffer      function = 49
	clEnqueueNDRangeKernel    function = 59
	numFunctions              function = 60
)

var functionNames = [numFunctions]string{
	clGetPlatformIDs: "clGetPlatformIDs", clGetDeviceIDs: "clGetDeviceIDs", clGetDeviceInfo: "clGetDeviceInfo",
	clCreateContext: "clCreateContext", clCreateCommandQueue: "clCreateCommandQueue",
	clCreateBuffer: "clCreateBuffer", clReleaseMemObject: "clReleaseMemObject",
	clCreateProgramWithSource: "clCreateProgramWithSource", clCreateProgramWithBinary: "clCreateProgramWithBinary",
	clReleaseProgram: "clReleaseProgram", clBuildProgram: "clBuildProgram",
	clGetProgramInfo: "clGetProgramInfo", clGetProgramBuildInfo: "clGetProgramBuildInfo",
	clCreateKernel: "clCreateKernel", clSetKernelArg: "clSetKernelArg",
	clEnqueueReadBuffer: "clEnqueueReadBuffer", clEnqueueWriteBuffer: "clEnqueueWriteBuffer", clEnqueueNDRangeKernel: "clEnqueueNDRangeKernel",
}

// An api holds the addresses of OpenCL's functions in one library.
type api [numFunctions]uintptr

// call calls a function that returns a status.
//
//go:uintptrescapes
func (a *api) call(f function, args ...uintptr) error {
	return statusError(f, int32(callC(a[f], args...)))
}

// create calls a function that returns a new object, and whose last parameter receives the status.
//
//go:uintptrescapes
func (a *api) create(f function, args ...uintptr) (uintptr, error) {
	status := new(int32)
	object := createC(a[f], args, uintptr(unsafe.Pointer(status)))
	return object, statusError(f, *status)
}

//go:uintptrescapes
func createC(address uintptr, args []uintptr, status uintptr) uintptr {
	return callC(address, append(args, status)...)
}

// info returns the value of a property. f is one of the functions clGet…Info, and args are its arguments up
// to the name of the property.
func (a *api) info(f function, args ...uintptr) ([]byte, error) {
	var size int
	if err := a.query(f, args, 0, 0, uintptr(unsafe.Pointer(&size))); err != nil || size == 0 {
		return nil, err
	}
	value := make([]byte, size)
	return value, a.query(f, args, uintptr(size), uintptr(unsafe.Pointer(&value[0])), 0)
}

//go:uintptrescapes
func (a *api) query(f function, args []uintptr, size, value, sizeResult uintptr) error {
	return a.call(f, append(args, size, value, sizeResult)...)
}

// These are the statuses of OpenCL that mean a lack of memory.
const (
	statusAllocationFailure = -4
	statusOutOfResources    = -5
	statusInvalidBufferSize = -61
)

func statusError(f function, status int32) error {
	switch status {
	case 0:
		return nil
	case statusAllocationFailure, statusOutOfResources, statusInvalidBufferSize:
		return fmt.Errorf("%w: %s returned error %d", gpu.ErrOutOfMemory, functionNames[f], status)
	}
	return fmt.Errorf("%s returned error %d", functionNames[f], status)
}
