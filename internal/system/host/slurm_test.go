package host

import (
	"math"
	"strings"
	"testing"
)

func TestSlurmShare(t *testing.T) {
	const step = "STEP_NUM_TASKS=4 GTIDS=2,3 "
	for _, c := range []struct {
		variables string
		cores     int
		memory    int64
		spare     int
	}{
		{"CPUS_ON_NODE=8 MEM_PER_NODE=100", 0, math.MaxInt64, 0}, // the batch script itself
		{step + "CPUS_ON_NODE=8 MEM_PER_NODE=100", 4, 50 << 20, 0},
		{step + "CPUS_ON_NODE=8 CPUS_PER_TASK=3 MEM_PER_CPU=100", 3, 300 << 20, 0},
		{step + "CPUS_ON_NODE=1 MEM_PER_NODE=0", 1, math.MaxInt64, 0}, // --mem=0 means all
		{step + "CPUS_PER_TASK=-1 MEM_PER_NODE=lots", 0, math.MaxInt64, 0},
		{step + "CPUS_ON_NODE=2 JOB_CPUS_PER_NODE=32,16(x2)", 1, math.MaxInt64, 8},
		{step + "CPUS_ON_NODE=16 JOB_CPUS_PER_NODE=16(x2)", 8, math.MaxInt64, 0},
		{step + "CPUS_ON_NODE=4 CPUS_PER_TASK=2 JOB_CPUS_PER_NODE=16", 2, math.MaxInt64, 0},
		{step + "HET_SIZE=2 CPUS_ON_NODE=8 CPUS_PER_TASK=1 MEM_PER_NODE=100 JOB_CPUS_PER_NODE=16", 4, math.MaxInt64, 0},
	} {
		variables := map[string]string{}
		for pair := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(pair, "=")
			variables["SLURM_"+name] = value
		}
		getenv := func(name string) string { return variables[name] }
		if cores, memory, spare := SlurmCores(getenv), slurmMemory(getenv), SlurmSpareCores(getenv); cores != c.cores || memory != c.memory || spare != c.spare {
			t.Errorf("%s: %d cores and %d bytes, and it could have %d cores", c.variables, cores, memory, spare)
		}
	}
}
