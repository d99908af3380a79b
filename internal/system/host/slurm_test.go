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
	}{
		{"CPUS_ON_NODE=8 MEM_PER_NODE=100", 0, math.MaxInt64}, // the batch script itself
		{step + "CPUS_ON_NODE=8 MEM_PER_NODE=100", 4, 50 << 20},
		{step + "CPUS_ON_NODE=8 CPUS_PER_TASK=3 MEM_PER_CPU=100", 3, 300 << 20},
		{step + "CPUS_ON_NODE=1 MEM_PER_NODE=0", 1, math.MaxInt64}, // --mem=0 means all
		{step + "CPUS_PER_TASK=-1 MEM_PER_NODE=lots", 0, math.MaxInt64},
	} {
		variables := map[string]string{}
		for pair := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(pair, "=")
			variables["SLURM_"+name] = value
		}
		getenv := func(name string) string { return variables[name] }
		if cores, memory := SlurmCores(getenv), slurmMemory(getenv); cores != c.cores || memory != c.memory {
			t.Errorf("%s: %d cores and %d bytes", c.variables, cores, memory)
		}
	}
}
