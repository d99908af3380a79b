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
	"convoy/data/core"
	"convoy/internal/target"
	"convoy/internal/text/printable"
	"convoy/job"
)

// SubmitSweep is Submit for all trials of a sweep. It checks all of them before it writes any.
func (s *jobService) SubmitSweep(ctx context.Context, req *api.SubmitSweepRequest) (*api.SweepRecord, error) {
	req.Owner = s.owner(ctx, req.Owner)
	if err := checkRequestID(req.GetRequestId()); err != nil {
		return nil, err
	}
	if err := checkSweep(req); err != nil {
		return nil, invalid(err)
	}
	id := job.SweepID(req.Plan.Name, req.RequestId)
	if s.replica.FSM().Sweep(id) == nil {
		if s.replica.FSM().Deleted(job.TrialID(id, 1, len(req.Trials))) {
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

// checkSweep checks everything but the job files.
func checkSweep(req *api.SubmitSweepRequest) error {
	plan := req.GetPlan()
	if n := len(req.GetTrials()); n < 1 || n > job.MaxTrials {
		return fmt.Errorf("the sweep has %d trials: want 1 to %d", n, job.MaxTrials)
	}
	if name := plan.GetName(); name == "" || len(name) > maxOwner || !printable.Is(name) {
		return fmt.Errorf("the sweep's name %.80q: want 1 to %d bytes of printable text", name, maxOwner)
	}
	if !slices.Contains(target.MetricNames(), plan.GetMetric()) {
		return fmt.Errorf("the sweep's metric %.80q: want one of %s", plan.GetMetric(), strings.Join(target.MetricNames(), ", "))
	}
	for i, r := range plan.Rungs {
		if r.GetKeep() == 0 || r.GetEpochs() == 0 || i > 0 && r.Epochs <= plan.Rungs[i-1].Epochs {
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

// trial is a checked job, by itself or of a sweep.
type trial struct {
	submit   *api.JobSubmit
	recipe   job.Recipe
	manifest core.Manifest
}

func (s *jobService) submitSweep(ctx context.Context, id string, req *api.SubmitSweepRequest) error {
	trials, err := s.checkTrials(ctx, id, req)
	if err != nil {
		return err
	}
	parts, err := sweepParts(id, req, trials)
	if err != nil {
		return err
	}
	if err := s.commitTrials(ctx, trials); err != nil {
		return err
	}
	s.oneSweep.Lock()
	defer s.oneSweep.Unlock()
	for _, p := range parts {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_SweepPart{SweepPart: p}}); err != nil {
			return err
		}
	}
	s.log.Info("sweep submitted", zap.String("sweep", id), zap.Int("count", len(trials)))
	return nil
}

// commitTrials commits what the trials train on and start from, each once, and gives them the boxes
// of their figures.
func (s *jobService) commitTrials(ctx context.Context, trials []trial) (err error) {
	stored, boxes := map[string]bool{}, map[string]uint32{}
	for _, t := range trials {
		if key := fmt.Sprint(t.recipe.Stored(), t.recipe.LoadedFor(), t.recipe.Teacher.Loaded); !stored[key] {
			stored[key] = true
			if err := s.commitData(ctx, t.manifest); err != nil {
				return err
			}
			if err := s.commitStart(ctx, t.recipe); err != nil {
				return err
			}
			if err := s.commitTeacher(ctx, t.recipe, t.manifest); err != nil {
				return err
			}
		}
		set := t.recipe.Data.Manifest
		if _, known := boxes[set]; !known {
			if boxes[set], err = s.shards.figureBox(ctx, t.manifest); err != nil {
				return err
			}
		}
		t.submit.Card.FigureBox = boxes[set]
	}
	return nil
}

// checkTrials checks each trial as Submit checks a job. It reads each manifest once, and asks
// the cluster once about its memory.
func (s *jobService) checkTrials(ctx context.Context, id string, req *api.SubmitSweepRequest) ([]trial, error) {
	manifests, room := map[uint32]core.Manifest{}, s.room(ctx)
	check := func(given *api.TrialRequest) (t trial, err error) {
		file, err := job.Parse(given.GetJobFile(), "job file")
		if err = cmp.Or(err, file.CheckTrial()); err != nil {
			return t, err
		}
		if t.manifest = manifests[given.Manifest]; t.manifest.Name == "" || t.manifest.Name != file.Data.Name {
			if t.manifest, err = manifestOf(file, req.Manifests[given.Manifest]); err != nil {
				return t, err
			}
			manifests[given.Manifest] = t.manifest
		}
		if file, t.recipe, err = resolveJob(file, t.manifest); err != nil {
			return t, err
		}
		if err := t.recipe.Data.CheckMetric(req.Plan.Metric); err != nil {
			return t, fmt.Errorf("the sweep's metric %w", err)
		}
		entry, err := s.submitEntry(ctx, "", req.Owner, file, t.recipe, given)
		if err != nil {
			return t, err
		}
		t.submit = entry.GetJobSubmit()
		return t, room.admit(t.submit, t.recipe, len(req.Trials))
	}
	trials := make([]trial, len(req.Trials))
	for i, given := range req.Trials {
		t, err := check(given)
		if ctx.Err() != nil {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "trial %d: %s", i+1, status.Convert(err).Message())
		}
		// No request for a single job can have this ID.
		t.submit.Job, t.submit.RequestId = job.TrialID(id, i+1, len(trials)), fmt.Sprintf("%s/%d", req.RequestId, i+1)
		trials[i] = t
	}
	return trials, nil
}

// sweepParts divides a sweep into entries of the log.
func sweepParts(id string, req *api.SubmitSweepRequest, trials []trial) (parts []*api.SweepPart, err error) {
	const framing = 32 // bytes, more than a figure's box and the tags and lengths around a trial or a part take
	var part *api.SweepPart
	size := 0
	for i, t := range trials {
		row := &api.Trial{Values: req.Trials[i].Values}
		own := proto.Size(t.submit) + proto.Size(row) + framing
		if part == nil || size+own > maxEntry {
			part = &api.SweepPart{First: uint32(i), Sweep: &api.SweepRecord{Sweep: id, RequestId: req.RequestId, Owner: req.Owner, Plan: req.Plan}}
			parts, size = append(parts, part), proto.Size(part)+framing
		}
		if size += own; size > maxEntry {
			return nil, status.Errorf(codes.InvalidArgument, "trial %d takes %d bytes of the log, at most %d: shorten model.layers", i+1, size, maxEntry)
		}
		part.Jobs, part.Sweep.Trials, part.Last = append(part.Jobs, t.submit), append(part.Sweep.Trials, row), i == len(trials)-1
	}
	return parts, nil
}
