// Package device defines the flag --device, and opens the GPU that it names.
//
// The device belongs to a process, never to a job, because every device computes the same bits. Packages
// below the command line take an nn.Device, so only the command line links the OpenCL driver. A program
// loads OpenCL only when it opens a GPU or calls List.
package device

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/kernels/gpu/opencl"
	"convoy/nn"
)

// FlagName is the name of the flag.
const FlagName = "device"

// CPU is the flag's default.
const CPU = "cpu"

// A Flag is the value of --device. The zero value means the CPU.
type Flag struct {
	gpu string
	// openGPU opens the GPU at its first call, also for all copies of the Flag.
	openGPU func() (nn.Device, error)
}

// Add adds the flag to a command's flags.
func (f *Flag) Add(flags *pflag.FlagSet) {
	flags.Var(f, FlagName, "device that computes the network, with the same results: cpu, gpu, or gpu:N as listed by the command doctor")
	help.Performance.Add(flags, FlagName)
}

var (
	gpuName = regexp.MustCompile(`^gpu(:(0|[1-9][0-9]{0,3}))?$`)
	// foreignGPUName matches the names of one or several GPUs in PyTorch and similar libraries.
	foreignGPUName = regexp.MustCompile(`^(cuda|xpu|hip|rocm|opencl|gpu)?:?[0-9,]*$`)
)

// Set implements pflag.Value.
func (f *Flag) Set(name string) error {
	switch name = strings.ToLower(name); {
	case name == CPU:
		f.gpu = ""
	case gpuName.MatchString(name):
		f.gpu, f.openGPU = name, sync.OnceValues(func() (nn.Device, error) { return openGPU(name) })
	case name == "mps":
		return errors.New("there is no support for Apple's GPUs: use cpu")
	case name != "" && foreignGPUName.MatchString(name) && strings.Contains(name, ","):
		return errors.New("a process uses one GPU: give gpu or gpu:N, and start a worker for each further GPU")
	case name != "" && foreignGPUName.MatchString(name):
		return errors.New("want gpu for the GPU with the most memory, or gpu:N with a number from `coordinator doctor`, which can differ from CUDA's")
	default:
		return errors.New("want cpu, gpu, or gpu:N with a number from `coordinator doctor`")
	}
	return nil
}

// String implements pflag.Value.
func (f *Flag) String() string { return cmp.Or(f.gpu, CPU) }

// Type implements pflag.Value.
func (f *Flag) Type() string { return "string" }

// Open returns the device, which is nil for the CPU. Each call returns the same one.
func (f *Flag) Open() (nn.Device, error) {
	if f.gpu == "" {
		return nil, nil
	}
	device, err := f.openGPU()
	if err != nil {
		return nil, failure.Usagef("--%s %s: %w; without the flag, the CPU computes the same results", FlagName, f.gpu, err)
	}
	return device, nil
}

// OpenForWorker is like Open, but never fails: if the GPU cannot be used, it logs why, and the worker
// computes on the CPU. So one configuration serves machines with and without a GPU.
func (f *Flag) OpenForWorker(log *zap.Logger) nn.Device {
	if f.gpu == "" {
		return nil
	}
	device, err := f.openGPU()
	if err != nil {
		log.Warn("the GPU cannot be used, so the worker computes on the CPU", zap.String("device", f.gpu), zap.Error(err))
		return nil
	}
	log.Info("the worker computes on a GPU", zap.String("device", device.ID()), zap.String("device_name", device.Name()))
	return device
}

// List returns the machine's devices, or the reason why there are none.
func List() ([]opencl.Device, error) {
	if host.LimitsAddresses() {
		return nil, errAddressLimit
	}
	return opencl.Devices()
}

// errAddressLimit prevents crashes. A GPU's driver and its buffers reserve many gigabytes of addresses, which
// Go's heap would then lack. And under such a limit, package glibc leaves threads too little stack for a compiler.
var errAddressLimit = errors.New("a GPU's driver needs an unlimited address space: run `ulimit -d unlimited` and `ulimit -v unlimited` first")

func openGPU(name string) (nn.Device, error) {
	if _, err := List(); err != nil {
		return nil, err
	}
	driver, err := opencl.Open(name, cli.UserCache("kernels"))
	if err != nil {
		return nil, err
	}
	return nn.NewGPU(driver), nil
}
