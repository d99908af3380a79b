package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"convoy/internal/text"
	"convoy/kernels"
)

// origin says where and when figures were measured.
type origin struct {
	Date     string    `json:"date"`     // UTC
	Revision string    `json:"revision"` // of Convoy
	CPU      string    `json:"cpu"`
	CPUs     int       `json:"cpus"`
	Kernels  string    `json:"kernels"`
	OS       string    `json:"os"`
	Go       string    `json:"go"`
	Torch    string    `json:"torch"`
	Others   []float64 `json:"other_cores,omitempty"`
}

// dirty follows a revision that was measured with uncommitted changes.
const dirty = "-dirty"

// String completes the sentence "Measured …".
func (o origin) String() string {
	software := o.Go + text.If(o.Torch != unknown, ", PyTorch "+o.Torch)
	return fmt.Sprintf("at commit %s on %d cores of %s (%s kernels, %s)", o.Revision, o.CPUs, o.CPU, o.Kernels, software)
}

func (o origin) sameCommitAndMachine(other origin) bool {
	return o.Revision == other.Revision && o.CPU == other.CPU && o.CPUs == other.CPUs && o.Kernels == other.Kernels
}

// origin describes the measurement that has just ended.
func (m *machine) origin() origin {
	o := origin{
		Date: time.Now().UTC().Format(time.DateOnly), CPU: cpu(), CPUs: runtime.NumCPU(), OS: firstLine("uname", "-sr"), Go: runtime.Version(), Others: m.others,
		Revision: firstLine("git", "log", "-1", "--format=%h", "--abbrev=12"), Kernels: kernels.Implementation(),
		Torch: firstLine(python, "-c", "import importlib.metadata as m; print(m.version('torch'))"),
	}
	if exec.Command("git", "diff", "--quiet", "HEAD", "--", ":!test/bench/results", ":!*.md", ":!"+wholeJobPlot, ":!"+speedChartPath).Run() != nil {
		o.Revision += dirty
	}
	return o
}

// unknown stands for the output of a command that has failed.
const unknown = "unknown"

// firstLine returns the first line that a command prints, or unknown.
func firstLine(name string, args ...string) string {
	b, err := exec.Command(name, args...).Output()
	line, _, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	if err != nil || line == "" {
		return unknown
	}
	return line
}

// cpu names the processor. Virtual machines give several kinds one name, so family and model follow it.
func cpu() string {
	info := cpuinfo()
	value := func(key string) string {
		if m := regexp.MustCompile(`(?m)^` + key + `\s*:\s*(.*)$`).FindStringSubmatch(info); m != nil {
			return m[1]
		}
		return ""
	}
	if value("model name") == "" {
		return "unknown, " + runtime.GOARCH
	}
	return fmt.Sprintf("%s, family %s, model %s", value("model name"), value("cpu family"), value("model"))
}

func cpuinfo() string {
	b, _ := os.ReadFile("/proc/cpuinfo") // only Linux has it
	return string(b)
}
