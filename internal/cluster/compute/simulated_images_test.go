package compute

import (
	"slices"
	"testing"

	"convoy/internal/system/failpoint"
	"convoy/job"
)

// receiveShared gives the Computers of f all shared features as the leader would: zeros, as a
// simulated host extracts them, with the dataset's labels.
func receiveShared(t *testing.T, f *frozenJob) {
	for _, c := range f.computers {
		for _, shared := range sharedOf(c, f.params) {
			labels, err := c.loader.dataset.Labels(t.Context(), shared.SplitName)
			if err != nil {
				t.Fatal(err)
			}
			for index, label := range labels {
				shared.Put(index, label, make([]float32, shared.FloatsPerExample))
			}
		}
	}
}

// extractShared makes each Computer of f extract all shared features itself.
func extractShared(_ *testing.T, f *frozenJob) {
	for _, c := range f.computers {
		for _, shared := range sharedOf(c, f.params) {
			for index := range shared.NumExamples {
				shared.Extract(f.params, []int{index})
			}
		}
	}
}

func sharedOf(c *Computer, params []float32) []*SharedFeatures {
	all := c.SharedFeatures(params, 0)
	if answers := c.SharedTeacherLogits(); answers != nil {
		all = append(all, answers)
	}
	return all
}

// TestSimulatedMachinesAgree: a result does not depend on which worker has extracted the features.
// Otherwise a job ends as suspect when a second worker repeats a straggler's block.
func TestSimulatedMachinesAgree(t *testing.T) {
	if err := failpoint.Arm("speed:1ns:1ns:1ns"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := failpoint.Arm(""); err != nil {
			t.Error(err)
		}
	})
	for name, teacher := range map[string]job.Teacher{
		"labels":  {},
		"teacher": {Temperature: 2, Loaded: job.LoadedTeacher{Manifest: "simulated", MMACs: 1000}},
	} {
		t.Run(name, func(t *testing.T) {
			r := sharedRecipe()
			r.SimulateComputeMS = 1
			r.Teacher = teacher
			run := func(share func(*testing.T, *frozenJob)) []float32 {
				f := newFrozenJob(t, r, func(c *Computer) {
					usePrivateCache(c)
					if r.Taught() {
						c.loader.runTeacher = c.runTeacher // a simulated teacher needs no file
					}
				})
				share(t, f)
				return f.run(t, 0, r.Sequence().Len())
			}
			received := run(receiveShared)
			if !slices.Equal(run(extractShared), received) {
				t.Error("extracted features give other results than received ones")
			}
			if !slices.Equal(run(func(*testing.T, *frozenJob) {}), received) {
				t.Error("features that the steps compute give other results than received ones")
			}
		})
	}
}
