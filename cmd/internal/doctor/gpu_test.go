package doctor

import (
	"errors"
	"slices"
	"testing"

	"convoy/kernels/gpu/opencl"
)

func TestGPUsAreNeverAProblem(t *testing.T) {
	got := append(GPUs(nil, errors.New("OpenCL is not installed")), GPUs([]opencl.Device{
		{ID: "gpu:0", Name: "Large", DriverVersion: "5.1", IsGPU: true, MemoryBytes: 8 << 30},
		{ID: "gpu:1", Name: "Small", DriverVersion: "2", IsGPU: true, MemoryBytes: 1 << 30, Problem: "it lacks float64"},
		{ID: "gpu:2", Name: "PoCL", DriverVersion: "3", MemoryBytes: 2 << 30},
	}, nil)...)
	want := []Finding{
		{Level: OK, Check: "gpu", Text: "none; OpenCL is not installed"},
		{Level: OK, Check: "gpu", Text: "gpu:0 is Large, with 8 GiB and driver 5.1"},
		{Level: OK, Check: "gpu", Text: "gpu:1 is Small, with 1 GiB and driver 2; it is unusable, because it lacks float64"},
		{Level: OK, Check: "gpu", Text: "gpu:2 is PoCL, with 2 GiB and driver 3; it is not a GPU, so it serves only for tests"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAChosenDeviceThatDoesNotOpenIsAWarning(t *testing.T) {
	if got := ChosenDevice(nil); got != nil {
		t.Errorf("got %q for a device that opens", got)
	}
	if got := ChosenDevice(errors.New("no such device")); len(got) != 1 || got[0].Level != Warning || got[0].Text != "no such device" {
		t.Errorf("got %q, want one warning with the reason", got)
	}
}
