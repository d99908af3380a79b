package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/versions"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/ps/control"
)

func (s *storageService) DeleteJobs(ctx context.Context, req *api.DeleteJobsRequest) (*api.Deletion, error) {
	if n := len(req.GetJobs()); n > mostListed {
		return nil, status.Errorf(codes.InvalidArgument, "%d jobs in one call: want at most %d", n, mostListed)
	}
	log, reply := s.replica.FSM(), &api.Deletion{}
	var ids []string
	for _, name := range req.GetJobs() {
		if log.Deleted(name) {
			continue
		}
		r, err := jobToDelete(log, name, req.GetDryRun())
		denied := mayManage(ctx, "job "+r.GetSubmit().GetJob(), r.GetSubmit().GetOwner())
		whole := log.FoldOf(r.GetSubmit().GetJob())
		switch {
		case err != nil:
			return nil, err
		case req.GetSkipProtected() && (!log.Deletable(r) || control.Kept(r) || control.Kept(whole) || denied != nil):
			continue
		case denied != nil:
			return nil, denied
		case !r.Phase.Ended():
			return nil, status.Errorf(codes.FailedPrecondition, "job %s has not ended: wait for it, or stop it with `coordinator job cancel %[1]s`", r.Submit.Job)
		case !log.Deletable(r) && whole != nil:
			return nil, status.Errorf(codes.FailedPrecondition, "job %s is a fold of job %s, which has not ended: wait for it, or stop it with `coordinator job cancel %[2]s`", r.Submit.Job, whole.Submit.Job)
		case !log.Deletable(r):
			return nil, status.Errorf(codes.FailedPrecondition, "job %s is a trial of sweep %s, which has not ended: wait for it, or stop it with `coordinator job sweep cancel %[2]s`", r.Submit.Job, r.Submit.Sweep)
		}
		for _, r := range append(log.Folds(r.Submit.Job), r) { // its folds go with it
			if id := r.Submit.Job; log.Deletable(r) && !slices.Contains(ids, id) {
				j := storedJob{JobRecord: r, bytes: s.sizes.of(s.cfg.Dir, r)}
				ids, reply.Jobs, reply.Bytes = append(ids, id), append(reply.Jobs, j.usage()), reply.Bytes+j.bytes
			}
		}
	}
	if req.GetDryRun() || len(ids) == 0 {
		return reply, nil
	}
	return reply, s.deleteJobs(ctx, ids, nil)
}

// jobToDelete accepts no beginning of an ID: repeating a command must not delete another job.
func jobToDelete(log *control.FSM, name string, byName bool) (*api.JobRecord, error) {
	if r := log.Job(name); r != nil {
		return r, nil
	}
	if log.Sweep(name) != nil {
		return nil, status.Errorf(codes.NotFound, "%s is a sweep: delete its trials with `coordinator job delete --where sweep=%[1]s`", name)
	}
	var called []*api.JobRecord
	for _, r := range log.Jobs() {
		if byName && r.Submit.Name == name {
			called = append(called, r)
		}
	}
	switch len(called) {
	case 0:
		return nil, status.Errorf(codes.NotFound, "there is no job %.80q: deleting needs the whole id or name; `coordinator job list` shows them", name)
	case 1:
		return called[0], nil
	}
	return nil, status.Errorf(codes.NotFound, "%d jobs have the name %q, such as %s and %s: give their ids, or choose them with --where", len(called), name, called[0].Submit.Job, called[1].Submit.Job)
}

// deleteJobs writes a deletion to the log. policy is nil if a user asked for it.
func (s *storageService) deleteJobs(ctx context.Context, ids []string, policy *api.Retention) error {
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: ids, Policy: policy}}}); err != nil {
		return err
	}
	var deleted []string
	for _, id := range ids {
		if s.replica.FSM().Deleted(id) {
			deleted = append(deleted, id)
		}
	}
	s.log.Info("jobs deleted", zap.Strings("jobs", deleted), zap.Bool("retention", policy != nil))
	return nil
}

// freeID returns the ID for a request's job. If another job has or had the usual one, it tries
// others in a fixed order, so that every retry arrives at the same.
func (s *jobService) freeID(name, requestID string) string {
	log, id := s.replica.FSM(), job.ID(name, requestID)
	for n := 1; ; n++ {
		if r := log.Job(id); r == nil && !log.Deleted(id) || r.GetSubmit().GetRequestId() == requestID {
			return id
		}
		id = job.ID(name, fmt.Sprint(requestID, " ", n))
	}
}

func (s *storageService) DeleteData(ctx context.Context, req *api.DeleteDataRequest) (*api.Deletion, error) {
	if !req.GetDryRun() {
		sum, err := digest.Parse(req.GetSet())
		if err != nil {
			return nil, invalid(err)
		}
		if s.replica.FSM().Sets()[sum].Deletions != req.GetDeletions() { // a retry
			return &api.Deletion{}, nil
		}
	}
	v := s.inventory()
	set, err := v.setToDelete(req.GetSet())
	if err != nil {
		return nil, err
	}
	if set.NeededBy != "" {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s needs %s: wait until it has ended, or stop it with `coordinator job cancel %[1]s`", set.NeededBy, set.Title())
	}
	if !req.GetDryRun() {
		set.Deletions = req.GetDeletions()
	}
	reply := &api.Deletion{}
	for _, going := range append(v.foldCopies(set.Manifest), set) { // the copies first, so that a retry finds them
		if !req.GetDryRun() {
			if err := s.deleteSet(ctx, going, nil); err != nil {
				return nil, err
			}
		}
		reply.Sets, reply.Bytes = append(reply.Sets, going), reply.Bytes+going.OwnBytes
	}
	return reply, nil
}

// foldCopies returns the copies of a data set that the folds of its jobs have trained on, unless a job
// still needs them.
func (v *inventory) foldCopies(manifest string) (copies []*api.SetUsage) {
	for _, j := range v.jobs {
		set, stored := v.sets[j.DataSet]
		if stored && j.foldOf.GetDataSet() == manifest && set.NeededBy == "" && !slices.Contains(copies, set.SetUsage) {
			copies = append(copies, set.SetUsage)
		}
	}
	return copies
}

// setToDelete finds a data set or a blob. Blobs have no names of their own. But earlier releases
// listed them under one, so that is accepted if no data set has it.
func (v *inventory) setToDelete(name string) (*api.SetUsage, error) {
	const leastDigits = 8
	fits := slices.DeleteFunc(v.largestSets(), func(s storedSet) bool {
		return (name == "" || s.Name != name) && (len(name) < leastDigits || !strings.HasPrefix(s.Manifest, name))
	})
	if sets := slices.DeleteFunc(slices.Clone(fits), storedSet.IsBlob); len(sets) > 0 {
		fits = sets
	}
	switch {
	case len(fits) == 1:
		return fits[0].SetUsage, nil
	case len(fits) > 1:
		choices := versions.Describe(lists.Map(fits, func(s storedSet) *api.SetUsage { return s.SetUsage }))
		return nil, status.Errorf(codes.NotFound, "%q matches %d data sets, %s: give the manifest that `coordinator data list` shows", name, len(fits), choices)
	case core.Builtin(name):
		return nil, status.Errorf(codes.FailedPrecondition, "data set %s is built in and takes no space: `coordinator data list` shows the stored sets", name)
	}
	return nil, status.Errorf(codes.NotFound, "there is no data set %.80q: give a name or at least %d digits of a manifest from `coordinator data list`", name, leastDigits)
}

// deleteSet is deleteJobs for a set.
func (s *storageService) deleteSet(ctx context.Context, set *api.SetUsage, policy *api.Retention) error {
	sum, err := digest.Parse(set.Manifest)
	if err == nil {
		err = s.propose(ctx, &api.Entry{Body: &api.Entry_DataDelete{DataDelete: &api.DataDelete{Manifest: set.Manifest, Deletions: set.Deletions, Policy: policy}}})
	}
	if err != nil {
		return err
	}
	if s.replica.FSM().Sets()[sum].Deletions == set.Deletions {
		return status.Errorf(codes.Aborted, "a new job needs %s: wait until it has ended", set.Title())
	}
	s.log.Info("data set deleted", zap.String("data", set.Name), zap.String("manifest", set.Manifest), zap.Bool("retention", policy != nil))
	return nil
}
