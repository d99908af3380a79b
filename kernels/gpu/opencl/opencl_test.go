package opencl

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/kernels/gpu"
)

func TestProblemNamesWhatADeviceLacks(t *testing.T) {
	const exact = fpSubnormals | fpFMA | fpRoundedDivisions
	usable := map[uintptr]int64{deviceCompilerAvailable: 1, deviceSingleFPConfig: exact, deviceDoubleFPConfig: 1, deviceMaxWorkGroupSize: 256, deviceLocalMemSize: 32 << 10}
	for _, c := range []struct {
		property uintptr
		value    int64
		want     string
	}{
		{deviceLocalMemSize, 48 << 10, ""},
		{deviceCompilerAvailable, 0, "its driver has no compiler"},
		{deviceSingleFPConfig, exact &^ fpSubnormals, "it flushes subnormal numbers to zero"},
		{deviceSingleFPConfig, exact &^ fpFMA, "it has no fused multiply-add"},
		{deviceSingleFPConfig, exact &^ fpRoundedDivisions, "it does not round divisions and square roots correctly"},
		{deviceDoubleFPConfig, 0, "it lacks float64"},
		{deviceMaxWorkGroupSize, 128, "its work-groups have fewer than 256 work-items"},
		{deviceLocalMemSize, 16 << 10, "it has less than 32 KiB of local memory"},
	} {
		properties := maps.Clone(usable)
		properties[c.property] = c.value
		if got := problemOf(func(name uintptr) int64 { return properties[name] }); got != c.want {
			t.Errorf("problem %q, want %q", got, c.want)
		}
	}
}

func TestChoose(t *testing.T) {
	old, good, pocl := Device{ID: "gpu:0", Name: "Old", IsGPU: true, Problem: "it lacks float64"}, Device{ID: "gpu:1", Name: "Good", IsGPU: true}, Device{ID: "gpu:2", Name: "PoCL"}
	for _, c := range []struct {
		list       []Device
		name, want string
	}{
		{[]Device{old, good, pocl}, "gpu", "Good"},
		{[]Device{old, good, pocl}, "gpu:2", "PoCL"},
		{[]Device{old, good}, "gpu:0", "gpu:0 (Old) is unusable, because it lacks float64"},
		{[]Device{old, pocl}, "gpu", "gpu:0 (Old) is unusable, because it lacks float64"},
		{[]Device{pocl}, "gpu", "OpenCL finds no real GPU, but for tests you can name gpu:2 (PoCL)"},
		{[]Device{good}, "gpu:7", "OpenCL finds no such device, only gpu:1 (Good)"},
	} {
		d, err := choose(c.list, c.name)
		if err != nil {
			d.Name = err.Error()
		}
		if d.Name != c.want {
			t.Errorf("%s gives %q, want %q", c.name, d.Name, c.want)
		}
	}
}

func openForTest(t *testing.T, cacheFolder string) *Driver {
	t.Helper()
	name := os.Getenv("TEST_DEVICE")
	if name == "" {
		t.Skip("`make gpu` runs this test")
	}
	d, err := Open(name, cacheFolder)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// assertAdds runs a kernel on the driver, and checks its result.
func assertAdds(t *testing.T, d *Driver) {
	t.Helper()
	s, sum := gpu.NewStream(d), make([]float32, 2)
	defer s.Release()
	err := s.Do(func() {
		v := gpu.Store(s, new([]float32), []float32{1, 2, 30, 40})
		gpu.AddMaps(s, 1, 2, gpu.Maps{V: v[2:], Pitch: 2}, gpu.Maps{V: v, Pitch: 2})
		gpu.Download(s, sum, v)
	})
	if err != nil || !slices.Equal(sum, []float32{31, 42}) {
		t.Fatalf("sum %v, error %v", sum, err)
	}
}

func TestCompiledKernelsAreCachedOnDisk(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "kernels")
	assertAdds(t, openForTest(t, folder))
	files, _ := filepath.Glob(filepath.Join(folder, "*"))
	if len(files) != 1 {
		t.Fatalf("the cache has %q, want one file", files)
	}

	withoutCompiler := openForTest(t, folder)
	functions := *withoutCompiler.api
	functions[clCreateProgramWithSource], withoutCompiler.api = 0, &functions
	assertAdds(t, withoutCompiler)

	const damaged = "a file that is long enough for a checksum, but has a wrong one"
	if err := os.WriteFile(files[0], []byte(damaged), 0o600); err != nil {
		t.Fatal(err)
	}
	assertAdds(t, openForTest(t, folder))
	if content, err := os.ReadFile(files[0]); err != nil || string(content) == damaged {
		t.Errorf("the damaged file was not replaced: %v", err)
	}
	assertAdds(t, openForTest(t, filepath.Join(files[0], "no folder can be here")))
}

func TestAllocationsStayWithinTheDevice(t *testing.T) {
	d := openForTest(t, "")
	d.device.MemoryBytes, d.device.maxBufferBytes = 1000, 600
	first, err := d.Allocate(600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Allocate(301); !errors.Is(err, gpu.ErrOutOfMemory) {
		t.Errorf("beyond the memory: %v", err)
	}
	d.Free(first)
	if _, err := d.Allocate(601); !errors.Is(err, gpu.ErrOutOfMemory) {
		t.Errorf("beyond the largest buffer: %v", err)
	}
	assertAdds(t, d)
}

// NVIDIA's library is opened in this way if no loader knows it.
func TestADriverWorksWithoutTheLoader(t *testing.T) {
	if !strings.HasPrefix(openForTest(t, "").Name(), "pthread") {
		t.Skip("only PoCL's library is known here")
	}
	platforms, err := driverPlatforms("libpocl.so.2")
	if err != nil || len(platforms) != 1 {
		t.Fatalf("%d platforms, error %v", len(platforms), err)
	}
	d, err := platforms[0].devices()[0].Open("")
	if err != nil {
		t.Fatal(err)
	}
	assertAdds(t, d)
}
