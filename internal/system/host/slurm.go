package host

import (
	"math"
	"strconv"
	"strings"
)

// A Slurm site may enforce neither cores nor memory, and all tasks of a node may share one control
// group. So a task reads its share from the variables that srun sets.

// SlurmCores returns the cores of this task, or 0 if srun has not started it.
func SlurmCores(getenv func(string) string) int {
	tasks := slurmTasks(getenv)
	if tasks == 0 {
		return 0
	}
	if n := positive(getenv("SLURM_CPUS_PER_TASK")); n > 0 {
		return n
	}
	if n := positive(getenv("SLURM_CPUS_ON_NODE")); n > 0 {
		return max(1, n/tasks)
	}
	return 0
}

// slurmMemory returns the bytes of this task, or math.MaxInt64. Slurm counts in MiB.
func slurmMemory(getenv func(string) string) int64 {
	tasks := slurmTasks(getenv)
	if tasks == 0 {
		return math.MaxInt64
	}
	if n := positive(getenv("SLURM_MEM_PER_NODE")); n > 0 {
		return int64(n) << 20 / int64(tasks)
	}
	return known(uint64(positive(getenv("SLURM_MEM_PER_CPU"))*SlurmCores(getenv)) << 20)
}

// slurmTasks returns how many tasks srun has started on this node.
func slurmTasks(getenv func(string) string) int {
	if getenv("SLURM_STEP_NUM_TASKS") == "" {
		return 0
	}
	return strings.Count(getenv("SLURM_GTIDS"), ",") + 1
}

func positive(text string) int {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0
	}
	return int(n)
}
