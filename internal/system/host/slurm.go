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
	if n := positive(getenv("SLURM_CPUS_PER_TASK")); n > 0 && !heterogeneous(getenv) {
		return n
	}
	if n := positive(getenv("SLURM_CPUS_ON_NODE")); n > 0 {
		return max(1, n/tasks)
	}
	return 0
}

// SlurmSpareCores returns how many cores each task could have on every node of its job, if this one
// has fewer and was not asked to. Otherwise it returns 0.
func SlurmSpareCores(getenv func(string) string) int {
	tasks, least := slurmTasks(getenv), math.MaxInt
	if tasks == 0 || getenv("SLURM_CPUS_PER_TASK") != "" || heterogeneous(getenv) {
		return 0
	}
	for nodes := range strings.SplitSeq(getenv("SLURM_JOB_CPUS_PER_NODE"), ",") { // such as 16(x2),8
		cores, _, _ := strings.Cut(nodes, "(")
		least = min(least, positive(cores))
	}
	if least/tasks <= SlurmCores(getenv) {
		return 0
	}
	return least / tasks
}

// heterogeneous reports whether the job has several components. srun then gives the variables for the
// options of one component to the tasks of all.
func heterogeneous(getenv func(string) string) bool { return positive(getenv("SLURM_HET_SIZE")) > 1 }

// slurmMemory returns the bytes of this task, or math.MaxInt64. Slurm counts in MiB.
func slurmMemory(getenv func(string) string) int64 {
	tasks := slurmTasks(getenv)
	if tasks == 0 || heterogeneous(getenv) {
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
