package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"convoy/internal/system/failpoint"
	"convoy/internal/system/host"
)

// The programs, from the top of the repository.
const (
	built  = "bin"
	python = "test/bench/torch/python"
)

// Convoy's programs. --programs replaces their folder.
var coordinator, worker = programsIn(built)

func programsIn(folder string) (coordinator, worker string) {
	return filepath.Join(folder, "coordinator"), filepath.Join(folder, "worker")
}

// cores is how many Convoy and PyTorch get.
const cores = 2

// quiet is how many cores other processes may use during a measurement, and attempts is how often
// it is repeated until they do not use more.
const (
	quiet    = 0.15
	attempts = 5
)

// machine runs programs and watches what else uses the cores.
type machine struct {
	turns     int
	disturbed bool // disturbed measurements count
	photos    string
	sets      string
	runs      string
	seeds     string
	parallel  int
	programs  string
	device    string
	given     failpoint.Speed // of simulated machines; zero: it is measured
	others    []float64       // cores that other processes used, for each call of the current subject
}

// inTurn calls each function m.turns times, in turn with the others.
func (m *machine) inTurn(all ...func() error) error {
	for range m.turns {
		for _, measure := range all {
			if err := measure(); err != nil {
				return err
			}
		}
	}
	return nil
}

// pyTorch returns the command of a program in test/bench/torch.
func pyTorch(program string, args ...string) []string {
	return append([]string{python, "test/bench/torch/" + program, "--threads", fmt.Sprint(cores)}, args...)
}

// measure runs a program that prints one JSON value, again if other processes disturbed it:
// PyTorch's threads spin while they wait for each other, and are ten times as slow if one of them
// shares its core.
func (m *machine) measure(ctx context.Context, into any, args ...string) error {
	return m.quietly(func() (float64, error) { return call(ctx, into, args...) })
}

func (m *machine) quietly(run func() (others float64, err error)) error {
	for attempt := 1; ; attempt++ {
		others, err := run()
		if err != nil || others <= quiet || m.disturbed {
			m.others = append(m.others, others)
			return err
		}
		if attempt == attempts {
			return fmt.Errorf("other processes used %.2f cores in %d attempts: measure on a quiet machine, or with --disturbed", others, attempts)
		}
		progress("other processes used %.2f cores: repeating", others)
	}
}

// inProcess is measure for a computation of this process.
func (m *machine) inProcess(compute func()) error {
	return m.quietly(func() (float64, error) {
		before, watch := ownTime(), startWatch()
		compute()
		return watch(ownTime() - before), nil
	})
}

// ownTime returns the CPU time of this process on Linux, and 0 on other systems.
func ownTime() (sum time.Duration) {
	const user, system, tick = 11, 12, 10 * time.Millisecond // the fields count from behind the program's name
	stat, _ := os.ReadFile("/proc/self/stat")
	if fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(fields) > system {
		for _, field := range fields[user : system+1] {
			n, _ := strconv.Atoi(field)
			sum += time.Duration(n) * tick
		}
	}
	return sum
}

// speed measures a program that prints images_per_second, and adds that to a row's figure.
func (m *machine) speed(ctx context.Context, r row, figure string, args ...string) error {
	var result rate
	if err := m.measure(ctx, &result, args...); err != nil {
		return err
	}
	r.add(figure, result.ImagesPerSec)
	return nil
}

type rate struct {
	ImagesPerSec float64 `json:"images_per_second"`
}

// call runs a program on the first cores and decodes the JSON value that it prints. It returns how
// many of these cores other processes used meanwhile.
func call(ctx context.Context, into any, args ...string) (others float64, err error) {
	_, others, err = timed(ctx, into, args...)
	return others, err
}

// timed is call, and also returns the program's CPU time.
func timed(ctx context.Context, into any, args ...string) (own time.Duration, others float64, err error) {
	c, watch := pinned(ctx, args...), startWatch()
	out, err := c.Output()
	if err == nil {
		err = json.Unmarshal(bytes.TrimSpace(out), into)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	own = c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	return own, watch(own), nil
}

// pinned returns a program that runs on the first cores, and gains nothing from earlier runs.
func pinned(ctx context.Context, args ...string) *exec.Cmd {
	if taskset, err := exec.LookPath("taskset"); err == nil && runtime.NumCPU() > cores {
		args = append([]string{taskset, "--cpu-list", fmt.Sprintf("0-%d", cores-1)}, args...)
	}
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.Stderr, c.Env = os.Stderr, append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1", "CONVOY_USER_CACHE=off")
	return c
}

// startWatch returns a function that takes the measured program's CPU time since this call, and
// returns how many of the first cores other processes used meanwhile.
func startWatch() func(own time.Duration) float64 {
	begin := time.Now()
	before, _ := host.Busy(cores)
	return func(own time.Duration) float64 {
		after, _ := host.Busy(cores) // without both, others count as idle
		return max(0, (after-before-own).Seconds()/time.Since(begin).Seconds())
	}
}
