package kernels

import (
	"fmt"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestEachImplementationIsTested(t *testing.T) {
	for _, i := range isa.Available {
		if i != isa.Generic && !slices.Contains(kerneltest.AssemblyISANames, i.String()) {
			t.Errorf("the tests do not run %s: add it to assemblies", i)
		}
	}
}

// newPool returns a pool that ends with the test.
func newPool(t testing.TB, threads int) *Pool { return (*Pool)(kerneltest.NewPool(t, threads)) }

// exampleCounts are numbers of examples to try a shape with; the seeds of the fuzz
// tests have another one. With -short the middle has to do.
func exampleCounts(least, middle, most int) []int {
	if testing.Short() {
		return []int{middle}
	}
	return []int{least, most}
}

func name(s any) string { return fmt.Sprintf("%+v", s) }
