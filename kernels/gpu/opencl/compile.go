package opencl

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unsafe"

	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/kernels/gpu"
)

// buildOptions ask for IEEE division and square roots, which OpenCL does not round correctly by default.
const buildOptions = "-cl-std=CL1.2 -cl-fp32-correctly-rounded-divide-sqrt -w"

// These are properties of a program.
const (
	programBinarySizes = 0x1165
	programBinaries    = 0x1166
	programBuildLog    = 0x1183
)

// Compile implements gpu.Driver. It takes the kernel from the cache on disk if it can.
func (d *Driver) Compile(source string) (gpu.Kernel, error) {
	if k, ok := d.kernelsBySource[source]; ok {
		return k, nil
	}
	defer saveSignalHandlers()()
	program, cached := d.loadProgram(source)
	if !cached {
		var err error
		if program, err = d.compileProgram(source); err != nil {
			return 0, err
		}
		d.saveProgram(source, program)
	}
	defer d.releaseProgram(program) // the kernel keeps it
	k, err := d.create(clCreateKernel, program, uintptr(unsafe.Pointer(cString(gpu.EntryPoint))))
	if err == nil {
		d.kernelsBySource[source] = gpu.Kernel(k)
	}
	return gpu.Kernel(k), err
}

func (d *Driver) compileProgram(source string) (uintptr, error) {
	text := cString(source)
	program, err := d.create(clCreateProgramWithSource, d.context, 1, uintptr(unsafe.Pointer(&text)), 0)
	if err != nil {
		return 0, err
	}
	return program, d.build(program)
}

// build builds a program, and releases it if that fails.
func (d *Driver) build(program uintptr) error {
	err := d.call(clBuildProgram, program, 1, uintptr(unsafe.Pointer(&d.device.handle)), uintptr(unsafe.Pointer(cString(buildOptions))), 0, 0)
	if err != nil {
		log, _ := d.info(clGetProgramBuildInfo, program, d.device.handle, programBuildLog)
		d.releaseProgram(program)
		return fmt.Errorf("%w: %.500s", err, strings.Trim(string(log), "\x00\n "))
	}
	return nil
}

func (d *Driver) releaseProgram(program uintptr) { _ = d.call(clReleaseProgram, program) }

// cachePath returns the file of a compiled program. The file holds the driver's binary, followed by its
// SHA-256, because drivers may crash on a damaged binary.
func (d *Driver) cachePath(source string) string {
	key := sha256.Sum256([]byte(strings.Join([]string{d.device.Name, d.device.DriverVersion, buildOptions, source}, "\x00")))
	return filepath.Join(d.cacheFolder, fmt.Sprintf("%x.bin", key[:16]))
}

// loadProgram returns the built program from the cache. A file that is missing, damaged or refused by the
// driver counts as absent.
func (d *Driver) loadProgram(source string) (program uintptr, ok bool) {
	if d.cacheFolder == "" {
		return 0, false
	}
	file, err := bounded.ReadFile(d.cachePath(source), bounded.Large())
	size := len(file) - sha256.Size
	if err != nil || size <= 0 {
		return 0, false
	}
	if sum := sha256.Sum256(file[:size]); !bytes.Equal(sum[:], file[size:]) {
		return 0, false
	}
	code := &file[0]
	program, err = d.create(clCreateProgramWithBinary, d.context, 1, uintptr(unsafe.Pointer(&d.device.handle)), uintptr(unsafe.Pointer(&size)), uintptr(unsafe.Pointer(&code)), 0)
	return program, err == nil && d.build(program) == nil
}

// saveProgram stores a built program in the cache. If that fails, the next process compiles it again.
func (d *Driver) saveProgram(source string, program uintptr) {
	if d.cacheFolder == "" {
		return
	}
	size, err := d.info(clGetProgramInfo, program, programBinarySizes)
	if err != nil || len(size) != 8 || binary.LittleEndian.Uint64(size) == 0 {
		return
	}
	code := make([]byte, binary.LittleEndian.Uint64(size))
	start := &code[0]
	err = d.call(clGetProgramInfo, program, programBinaries, unsafe.Sizeof(start), uintptr(unsafe.Pointer(&start)), 0)
	runtime.KeepAlive(code)
	if sum := sha256.Sum256(code); err == nil && os.MkdirAll(d.cacheFolder, 0o700) == nil {
		_ = platform.WriteFile(d.cachePath(source), append(code, sum[:]...), 0o600)
	}
}
