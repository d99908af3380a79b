package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/target"
	"convoy/internal/text/printable"
	"convoy/job"
)

// SubmitSweep submits all trials of a hyperparameter sweep as jobs. It validates every trial before it
// writes any. Like Submit, it is idempotent for one request ID.
func (s *jobService) SubmitSweep(ctx context.Context, req *api.SubmitSweepRequest) (*api.SweepRecord, error) {
	req.Owner = s.resolveJobOwner(ctx, req.Owner)
	if err := checkRequestID(req.GetRequestId()); err != nil {
		return nil, err
	}
	if err := checkSweep(req); err != nil {
		return nil, invalidArgument(err)
	}
	id := job.SweepID(req.Plan.Name, req.RequestId)
	if s.replica.FSM().Sweep(id) == nil {
		if s.replica.FSM().IsJobDeleted(job.TrialID(id, 1, len(req.Trials))) {
			return nil, status.Errorf(codes.AlreadyExists, "sweep %s has ended and was deleted: submit it again with a new request id", id)
		}
		if err := s.submitSweep(ctx, id, req); err != nil {
			return nil, err
		}
	}
	record := s.replica.FSM().Sweep(id)
	if record.GetRequestId() != req.RequestId {
		return nil, status.Errorf(codes.Aborted, "sweep %s was not accepted: submit it again with a new request id", id)
	}
	return record, nil
}

// checkSweep validates a sweep's name, metric, rungs and list of trials. It does not check the trials'
// job files.
func checkSweep(req *api.SubmitSweepRequest) error {
	plan := req.GetPlan()
	if n := len(req.GetTrials()); n < 1 || n > job.MaxTrials {
		return fmt.Errorf("the sweep has %d trials: want 1 to %d", n, job.MaxTrials)
	}
	if name := plan.GetName(); name == "" || len(name) > maxOwnerOrSweepNameBytes || !printable.Is(name) {
		return fmt.Errorf("the sweep's name %.80q: want 1 to %d bytes of printable text", name, maxOwnerOrSweepNameBytes)
	}
	if !slices.Contains(target.MetricNames(), plan.GetMetric()) {
		return fmt.Errorf("the sweep's metric %.80q: want one of %s", plan.GetMetric(), strings.Join(target.MetricNames(), ", "))
	}
	for i, r := range plan.Rungs {
		isEmpty := r.GetKeep() == 0 || r.GetEpochs() == 0
		if isEmpty || i > 0 && r.Epochs <= plan.Rungs[i-1].Epochs {
			return fmt.Errorf("rung %d keeps %d trials after %d epochs: want at least 1 trial, and more epochs than before", i+1, r.GetKeep(), r.GetEpochs())
		}
	}
	for i, t := range req.Trials {
		if len(t.GetValues()) != len(plan.Keys) || int(t.GetManifest()) >= len(req.Manifests) {
			return fmt.Errorf("trial %d: want a value for each of the %d keys, and the index of one of the %d manifests", i+1, len(plan.Keys), len(req.Manifests))
		}
	}
	return nil
}

// validatedJob is a job that has passed validation, but is not in the Raft log yet. It can be a single
// job, a fold of a cross-validation, or a trial of a sweep.
type validatedJob struct {
	submitEntry *api.JobSubmit
	recipe      job.Recipe
	manifest    core.Manifest
}

func (s *jobService) submitSweep(ctx context.Context, sweepID string, req *api.SubmitSweepRequest) error {
	trials, err := s.validateTrials(ctx, sweepID, req)
	if err != nil {
		return err
	}
	parts, err := splitSweepIntoEntries(sweepID, req, trials)
	if err != nil {
		return err
	}
	if err := s.commitJobInputs(ctx, trials); err != nil {
		return err
	}
	s.sweepSubmitMu.Lock()
	defer s.sweepSubmitMu.Unlock()
	for _, p := range parts {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_SweepPart{SweepPart: p}}); err != nil {
			return err
		}
	}
	s.log.Info("sweep submitted", zap.String("sweep", sweepID), zap.Int("count", len(trials)))
	return nil
}

// commitJobInputs commits the datasets, initial weights and teacher models of the jobs, each only once.
// It also sets each job's FigureBox, the size of the object in MNIST-like images, for the model card.
func (s *jobService) commitJobInputs(ctx context.Context, jobs []validatedJob) (err error) {
	stored, boxes := map[string]bool{}, map[string]uint32{}
	for _, t := range jobs {
		if key := fmt.Sprint(t.recipe.Stored(), t.recipe.LoadedFor(), t.recipe.Teacher.Loaded); !stored[key] {
			stored[key] = true
			if err := s.ensureDatasetCommitted(ctx, t.manifest); err != nil {
				return err
			}
			if err := s.commitStartingWeights(ctx, t.recipe); err != nil {
				return err
			}
			if err := s.commitTeacherModel(ctx, t.recipe, t.manifest); err != nil {
				return err
			}
		}
		set := t.recipe.Data.Manifest
		if _, known := boxes[set]; !known {
			if boxes[set], err = s.shards.measureCentredObjectSize(ctx, t.manifest); err != nil {
				return err
			}
		}
		t.submitEntry.Card.FigureBox = boxes[set]
	}
	return nil
}

// validateTrials validates each trial of a sweep as Submit validates a job. It parses each manifest
// only once, and queries the cluster's memory only once.
func (s *jobService) validateTrials(ctx context.Context, sweepID string, req *api.SubmitSweepRequest) ([]validatedJob, error) {
	manifests, memory := map[uint32]core.Manifest{}, s.queryClusterMemoryLimits(ctx)
	check := func(given *api.TrialRequest) (t validatedJob, err error) {
		file, err := job.Parse(given.GetJobFile(), "job file")
		if err = cmp.Or(err, file.CheckTrial()); err != nil {
			return t, err
		}
		if t.manifest = manifests[given.Manifest]; t.manifest.Name == "" || t.manifest.Name != file.Data.Name {
			if t.manifest, err = resolveManifest(file, req.Manifests[given.Manifest]); err != nil {
				return t, err
			}
			manifests[given.Manifest] = t.manifest
		}
		if file, t.recipe, err = resolveJobFile(file, t.manifest); err != nil {
			return t, err
		}
		if err := t.recipe.Data.CheckMetric(req.Plan.Metric); err != nil {
			return t, fmt.Errorf("the sweep's metric %w", err)
		}
		entry, err := s.buildSubmitEntry(ctx, "", req.Owner, file, t.recipe, given)
		if err != nil {
			return t, err
		}
		t.submitEntry = entry.GetJobSubmit()
		return t, memory.checkAndRecordJobMemory(t.submitEntry, t.recipe, len(req.Trials))
	}
	trials := make([]validatedJob, len(req.Trials))
	for i, given := range req.Trials {
		t, err := check(given)
		if ctx.Err() != nil {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "trial %d: %s", i+1, status.Convert(err).Message())
		}
		// A client's request ID cannot contain a slash, so the trial's request ID is unique.
		t.submitEntry.Job, t.submitEntry.RequestId = job.TrialID(sweepID, i+1, len(trials)), fmt.Sprintf("%s/%d", req.RequestId, i+1)
		trials[i] = t
	}
	return trials, nil
}

// splitSweepIntoEntries divides a sweep's trials into parts that each fit into one Raft entry.
func splitSweepIntoEntries(sweepID string, req *api.SubmitSweepRequest, trials []validatedJob) (parts []*api.SweepPart, err error) {
	// framingBytes is an upper bound for the protobuf tags and lengths around a trial or a part, plus
	// the FigureBox field that is set later.
	const framingBytes = 32
	var part *api.SweepPart
	size := 0
	for i, t := range trials {
		row := &api.Trial{Values: req.Trials[i].Values}
		trialBytes := proto.Size(t.submitEntry) + proto.Size(row) + framingBytes
		if part == nil || size+trialBytes > maxSubmitEntryBytes {
			part = &api.SweepPart{First: uint32(i), Sweep: &api.SweepRecord{Sweep: sweepID, RequestId: req.RequestId, Owner: req.Owner, Plan: req.Plan}}
			parts, size = append(parts, part), proto.Size(part)+framingBytes
		}
		if size += trialBytes; size > maxSubmitEntryBytes {
			return nil, status.Errorf(codes.InvalidArgument, "trial %d takes %d bytes of the log, at most %d: shorten model.layers", i+1, size, maxSubmitEntryBytes)
		}
		part.Jobs, part.Sweep.Trials, part.Last = append(part.Jobs, t.submitEntry), append(part.Sweep.Trials, row), i == len(trials)-1
	}
	return parts, nil
}
