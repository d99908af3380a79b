package archtest

import (
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/skip"
)

// purego makes a program for Linux depend on the C library. Users' programs get it only if they open a GPU.
func TestOnlyTheCommandLineLinksOpenCL(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", "{{.ImportPath}} {{.Deps}}", "convoy/...").Output()
	if err != nil || !strings.Contains(string(out), "convoy/kernels/gpu/opencl") {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		pkg, deps, _ := strings.Cut(line, " ")
		mayLink := slices.ContainsFunc([]string{"convoy/cmd/", "convoy/kernels/gpu/", "convoy/test/"}, func(folder string) bool { return strings.HasPrefix(pkg, folder) })
		if !mayLink && strings.Contains(deps, "convoy/kernels/gpu/opencl") {
			t.Errorf("%s links the OpenCL driver: take an nn.Device from the caller instead", pkg)
		}
	}
}

// The container images have no C library.
func TestTheTagStaticGivesStaticPrograms(t *testing.T) {
	skip.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has static programs")
	}
	dir := t.TempDir()
	build := exec.Command("go", "build", "-tags", "static", "-trimpath", "-ldflags", "-s -w", "-o", dir, "convoy/cmd/coordinator", "convoy/cmd/worker")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	for _, name := range []string{"coordinator", "worker"} {
		program, err := elf.Open(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP || p.Type == elf.PT_DYNAMIC }) {
			t.Errorf("%s is dynamically linked", name)
		}
		if err := program.Close(); err != nil {
			t.Error(err)
		}
	}
}
