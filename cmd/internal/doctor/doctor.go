// Package doctor checks whether a machine and a cluster are fit to run jobs. Each check returns
// findings that say what to do. Checks remove the files that they write.
package doctor

import (
	"fmt"

	"convoy/internal/system/host"
	"convoy/kernels"
)

// Level says how bad a finding is.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Warning Level = "warning" // it works, but slowly, or not for long
	Problem Level = "problem"
)

// Finding is one result of a check.
type Finding struct {
	Level  Level  `json:"level"`
	Check  string `json:"check"`
	Text   string `json:"message"`
	Remedy string `json:"remedy,omitempty"`
}

func found(check, format string, args ...any) Finding {
	return Finding{Level: OK, Check: check, Text: fmt.Sprintf(format, args...)}
}

func (f Finding) is(level Level, remedy string) Finding {
	f.Level, f.Remedy = level, remedy
	return f
}

// CPU judges the kernels in use. forced says that the environment chose them.
func CPU(implementation string, forced bool, cores int) Finding {
	f := found("cpu", "%s kernels, cores: %d", implementation, cores)
	switch {
	case forced:
		return f.is(Warning, "unset "+kernels.Variable+", so that the fastest kernels are chosen")
	case implementation == "generic":
		return f.is(Warning, "training is slow without AVX2 and FMA, or NEON: use a newer CPU, or pass the host's CPU features on to this virtual machine")
	}
	return f
}

// Memory compares the bytes that a process has with those that a job needs. 0 means unknown.
func Memory(who string, has, need int64) Finding {
	size, needed := host.BytesApart(has, need)
	f := found("memory", "%s has %s", who, size)
	if has == 0 {
		f = found("memory", "the memory of %s is unknown", who).is(Warning, "set GOMEMLIMIT, so that jobs that do not fit are refused")
	}
	if need > 0 {
		f.Text += "; the job needs about " + needed
	}
	if has > 0 && need > has {
		return f.is(Problem, "take a smaller model, batch or input.resize, or raise the container's limit or GOMEMLIMIT, or use a larger machine")
	}
	return f
}
