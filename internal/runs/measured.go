package runs

import (
	"context"
	"path/filepath"

	"google.golang.org/protobuf/encoding/protojson"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// A run's result has its metrics, but not all the inputs of its cautions. So the job's folder keeps
// those fields of its last status, and a list of runs need not read their ledgers.

// WriteMeasured saves a finished job's measurements in the folder of its run.
func WriteMeasured(dir string, s *api.JobStatus) error {
	content, err := protojson.Marshal(&api.JobStatus{
		Validation: s.Validation, TestMeasured: s.TestMeasured, ClassNames: s.ClassNames, CrossValidation: s.CrossValidation,
		Copies: s.Copies, AspectRatios: s.AspectRatios, DataWarnings: s.DataWarnings, Unfamiliar: s.Unfamiliar, Best: s.Best,
	})
	if err != nil {
		return err
	}
	return platform.WriteFile(rundir.Measured(rundir.Job(dir, s.Job)), content, 0o666)
}

// storedMeasured returns nil if the file is missing, as in folders of earlier releases, or damaged.
func (r *folder) storedMeasured() *api.JobStatus {
	if r.job == "" {
		return nil
	}
	s := &api.JobStatus{}
	content, err := bounded.ReadFile(rundir.Measured(rundir.Job(r.dir, filepath.Base(r.job))), bounded.Large()) // a trial's r.job is in its sweep's folder
	if err != nil || (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(content, s) != nil {
		return nil
	}
	return s
}

// measuredIn is storedMeasured for a run without a result. Only one that has ended has cautions,
// and needs the names of classes. The names of numeric targets are always shown.
func (r *folder) measuredIn(last ledger.EpochMetrics, ended bool) *api.JobStatus {
	s := &api.JobStatus{Validation: last.Validation, TestMeasured: last.Test.GetMeasured(), ClassNames: map[uint32]string{}}
	if !ended && len(last.ScoresForModelSelection().GetMeasured().GetTargets()) == 0 {
		return s
	}
	if m, err := r.Manifest(context.Background()); err == nil && m != nil {
		for _, class := range append(s.Validation.GetMeasured().Classes(), s.TestMeasured.Classes()...) {
			if int(class) < len(m.ClassNames) {
				s.ClassNames[class] = m.ClassNames[class]
			}
		}
	}
	return s
}

// twoClassNames returns the names of the classes in the stored set of a run with two, or nil.
func (r *folder) twoClassNames() map[uint32]string {
	m, err := r.Manifest(context.Background())
	if err != nil || m == nil || m.Classes != 2 {
		return nil
	}
	names := m.NamesOfClasses()
	return map[uint32]string{0: names[0], 1: names[1]}
}
