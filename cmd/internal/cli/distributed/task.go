package distributed

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"

	"convoy/internal/system/failure"
)

// The variables by which any engine can describe a task. They take precedence over Slurm's.
const (
	TaskVariable       = "CONVOY_TASK"
	TasksVariable      = "CONVOY_TASKS"
	AllocationVariable = "CONVOY_ALLOCATION"
	// indexVariable is what Kubernetes sets in the pods of an Indexed Job.
	indexVariable = "JOB_COMPLETION_INDEX"
)

// Task is this process, as the engine that started it describes it.
type Task struct {
	Allocation string // the same for the tasks that were started together, and for no others
	Number     int    // from 0
	Node       int    // from 0; tasks with the same Node fail together
	Host       string // for display
	Tasks      int
	Nodes      int
	// OneOutput says that the engine merges what the tasks print.
	OneOutput bool
	// Together says that it starts all tasks at the same time. A pod may wait for a node for hours.
	Together bool
}

func (t Task) String() string { return fmt.Sprintf("task %d on %s", t.Number, t.Host) }

// ReadTask describes this process from its environment.
func ReadTask(getenv func(string) string) (Task, error) {
	host, _ := os.Hostname() // "" if it fails
	t, v := Task{Host: cmp.Or(host, "an unnamed host")}, variables{getenv: getenv}
	switch {
	case getenv(TasksVariable) != "":
		index := TaskVariable
		if getenv(index) == "" && getenv(indexVariable) != "" {
			index = indexVariable
		}
		t.Allocation, t.Tasks = v.text(AllocationVariable), v.number(TasksVariable, 1, mostTasks)
		t.Number = v.number(index, 0, t.Tasks-1)
		t.Node, t.Nodes = t.Number, t.Tasks
	case getenv("SLURM_STEP_NUM_TASKS") != "":
		// A job keeps its ID when it is requeued, and IDs begin again if Slurm loses its state.
		t.Allocation = fmt.Sprintf("Slurm job %s.%s, restart %s, srun's port %s",
			v.text("SLURM_JOB_ID"), v.text("SLURM_STEP_ID"), cmp.Or(getenv("SLURM_RESTART_COUNT"), "0"), getenv("SLURM_SRUN_COMM_PORT"))
		t.Tasks, t.Nodes = v.number("SLURM_STEP_NUM_TASKS", 1, mostTasks), v.number("SLURM_STEP_NUM_NODES", 1, mostTasks)
		t.Number, t.Node = v.number("SLURM_PROCID", 0, t.Tasks-1), v.number("SLURM_NODEID", 0, t.Nodes-1)
		t.OneOutput, t.Together = true, true
	case getenv("SLURM_JOB_ID") != "":
		return t, failure.Usagef("--distributed: Slurm has not started this process as a task, so the job's other nodes would stay idle: put srun before the command")
	case getenv(indexVariable) != "" || getenv(TaskVariable) != "":
		v.text(TasksVariable)
	default: // the same script can be tried on one machine
		t.Allocation, t.Tasks, t.Nodes = "a single task, "+rand.Text()[:8], 1, 1
	}
	return t, v.err
}

const mostTasks = 1 << 16

// variables keeps the first error.
type variables struct {
	getenv func(string) string
	err    error
}

func (v *variables) text(name string) string {
	value := strings.TrimSpace(v.getenv(name))
	if value == "" {
		v.err = cmp.Or(v.err, failure.Usagef("--distributed: %s is not set: start the tasks with srun, or give each one %s (from 0), %s, and a %s that is new with each start of all tasks",
			name, TaskVariable, TasksVariable, AllocationVariable))
	}
	return value
}

func (v *variables) number(name string, least, most int) int {
	value := v.text(name)
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > most {
		v.err = cmp.Or(v.err, failure.Usagef("--distributed: %s is %q: want a number from %d to %d", name, value, least, most))
	}
	return n
}
