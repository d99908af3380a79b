// Package launcher describes a process as one of the tasks that srun, mpirun or Kubernetes has
// started. It limits a task to its cores, and lets one task print an error that several have.
package launcher

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"strings"

	"convoy/internal/system/failure"
)

// The variables by which any engine can describe a task. They take precedence over a launcher's own.
const (
	TaskVariable       = "CONVOY_TASK"
	TasksVariable      = "CONVOY_TASKS"
	AllocationVariable = "CONVOY_ALLOCATION"
	// indexVariable is what Kubernetes sets in the pods of an Indexed Job.
	indexVariable = "JOB_COMPLETION_INDEX"
)

// DescribeTasks tells a user how to start processes as tasks.
const DescribeTasks = "start the tasks with srun or mpirun, or give each one " + TaskVariable + " (from 0), " + TasksVariable +
	", and a " + AllocationVariable + " that is new with each start of all tasks"

// The launchers whose own variables describe a task.
const (
	Srun   = "srun"
	Mpirun = "mpirun"
)

// Task is this process, as the engine that started it describes it.
type Task struct {
	Launcher   string // Srun, Mpirun or ""
	Allocation string // the same for the tasks that were started together, and for no others
	// NameRepeats says that other starts may have the same Allocation after all.
	NameRepeats bool
	Number      int    // from 0
	Node        int    // tasks with the same Node fail together
	Host        string // for display
	Tasks       int
	Nodes       int // 0 if unknown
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
	switch inStep := getenv("SLURM_STEP_NUM_TASKS") != ""; {
	case getenv(TasksVariable) != "":
		index := TaskVariable
		if getenv(index) == "" && getenv(indexVariable) != "" {
			index = indexVariable
		}
		t.Allocation, t.Tasks = v.text(AllocationVariable), v.number(TasksVariable, 1, mostTasks)
		t.Number = v.number(index, 0, t.Tasks-1)
		t.Node, t.Nodes = t.Number, t.Tasks
	// Within a Slurm job, mpirun's tasks inherit the variables of the step that runs its daemons.
	case getenv("OMPI_COMM_WORLD_SIZE") != "":
		t.readMPI(&v, "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", "OMPI_COMM_WORLD_LOCAL_SIZE")
		if job := getenv("PMIX_NAMESPACE"); job != "" {
			t.Allocation += ", job " + job
		}
	case getenv("PMI_SIZE") != "" && (getenv("MPI_LOCALNRANKS") != "" || !inStep): // srun sets PMI's variables too
		t.readMPI(&v, "PMI_RANK", "PMI_SIZE", "MPI_LOCALNRANKS")
	case inStep:
		t.readSlurm(&v)
	case getenv("SLURM_JOB_ID") != "":
		return t, failure.Usagef("--distributed: Slurm has not started this process as a task, so the job's other nodes would stay idle: put srun before the command")
	case getenv(indexVariable) != "" || getenv(TaskVariable) != "":
		v.text(TasksVariable)
	default: // the same script can be tried on one machine
		t.Allocation, t.Tasks, t.Nodes = "a single task, "+rand.Text()[:8], 1, 1
	}
	return t, v.err
}

// readSlurm names the allocation by what all tasks of a step have in common, also across the components
// of a heterogeneous job. srun's port is not among that. A job keeps its ID when it is requeued.
func (t *Task) readSlurm(v *variables) {
	t.Allocation = fmt.Sprintf("Slurm job %s.%s, restart %s", v.text("SLURM_JOB_ID"), v.text("SLURM_STEP_ID"), cmp.Or(v.getenv("SLURM_RESTART_COUNT"), "0"))
	if cluster := v.getenv("SLURM_CLUSTER_NAME"); cluster != "" { // several may share a file system
		t.Allocation += ", cluster " + cluster
	}
	t.Tasks, t.Nodes = v.number("SLURM_STEP_NUM_TASKS", 1, mostTasks), v.number("SLURM_STEP_NUM_NODES", 1, mostTasks)
	t.Number, t.Node = v.number("SLURM_PROCID", 0, t.Tasks-1), v.number("SLURM_NODEID", 0, t.Nodes-1)
	t.Launcher, t.OneOutput, t.Together = Srun, true, true
}

// readMPI takes the names of the variables for the task's number, all tasks, and those on its node.
// MPI's launchers number no nodes. MPICH does not name its jobs, and Open MPI derives the name from a process ID.
func (t *Task) readMPI(v *variables, number, tasks, local string) {
	t.Tasks = v.number(tasks, 1, mostTasks)
	t.Number, t.Node = v.number(number, 0, t.Tasks-1), int(crc32.ChecksumIEEE([]byte(t.Host))>>1)
	if v.getenv(local) == v.getenv(tasks) {
		t.Nodes = 1
	}
	t.Allocation, t.NameRepeats = fmt.Sprintf("mpirun -n %d", t.Tasks), true
	t.Launcher, t.OneOutput, t.Together = Mpirun, true, true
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
		v.err = cmp.Or(v.err, failure.Usagef("--distributed: %s is not set: %s", name, DescribeTasks))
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
