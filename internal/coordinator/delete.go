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
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/ps/control"
)

func (s *storageService) DeleteJobs(ctx context.Context, req *api.DeleteJobsRequest) (*api.Deletion, error) {
	if n := len(req.GetJobs()); n > maxJobsOrDatasetsPerCall {
		return nil, status.Errorf(codes.InvalidArgument, "%d jobs in one call: want at most %d", n, maxJobsOrDatasetsPerCall)
	}
	fsm, reply := s.replica.FSM(), &api.Deletion{}
	var ids []string
	for _, name := range req.GetJobs() {
		if fsm.IsJobDeleted(name) {
			continue
		}
		r, err := findJobToDelete(fsm, name, req.GetDryRun())
		denied := checkCallerOwns(ctx, "job "+r.GetSubmit().GetJob(), r.GetSubmit().GetOwner())
		parent := fsm.ParentJobOfFold(r.GetSubmit().GetJob())
		switch {
		case err != nil:
			return nil, err
		case req.GetSkipProtected() && (isProtectedFromDeletion(fsm, r, parent) || denied != nil):
			continue
		case denied != nil:
			return nil, denied
		case !r.Phase.Ended():
			return nil, status.Errorf(codes.FailedPrecondition, "job %s has not ended: wait for it, or stop it with `coordinator job cancel %[1]s`", r.Submit.Job)
		case !fsm.IsJobDeletable(r) && parent != nil:
			return nil, status.Errorf(codes.FailedPrecondition, "job %s is a fold of job %s, which has not ended: wait for it, or stop it with `coordinator job cancel %[2]s`", r.Submit.Job, parent.Submit.Job)
		case !fsm.IsJobDeletable(r):
			return nil, status.Errorf(codes.FailedPrecondition, "job %s is a trial of sweep %s, which has not ended: wait for it, or stop it with `coordinator job sweep cancel %[2]s`", r.Submit.Job, r.Submit.Sweep)
		}
		// Deleting a cross-validation also deletes the jobs of its folds.
		for _, r := range append(fsm.FoldJobs(r.Submit.Job), r) {
			if id := r.Submit.Job; fsm.IsJobDeletable(r) && !slices.Contains(ids, id) {
				j := jobDiskUsage{JobRecord: r, diskBytes: s.jobDiskUsageCache.diskBytes(s.cfg.Dir, r)}
				ids, reply.Jobs, reply.Bytes = append(ids, id), append(reply.Jobs, j.toProto()), reply.Bytes+j.diskBytes
			}
		}
	}
	if req.GetDryRun() || len(ids) == 0 {
		return reply, nil
	}
	if err := s.deleteJobs(ctx, ids, nil); err != nil {
		return nil, err
	}
	if kept := lists.Find(ids, func(id string) bool { return !fsm.IsJobDeleted(id) }); kept != "" {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s was resumed just before its deletion: wait for it, or stop it with `coordinator job cancel %[1]s`", kept)
	}
	return reply, nil
}

// isProtectedFromDeletion reports whether a bulk deletion must skip a job: the job or its sweep or
// cross-validation has not ended, or the job or its parent has the tag "keep". parent is the
// cross-validation of which the job is a fold, or nil.
func isProtectedFromDeletion(fsm *control.FSM, r, parent *api.JobRecord) bool {
	return !fsm.IsJobDeletable(r) || control.HasKeepTag(r) || control.HasKeepTag(parent)
}

// findJobToDelete finds a job by its full ID or, if byName is true, by a unique name. It accepts no
// prefix of an ID, because repeating the command could then delete a different job.
func findJobToDelete(fsm *control.FSM, name string, byName bool) (*api.JobRecord, error) {
	if r := fsm.Job(name); r != nil {
		return r, nil
	}
	if fsm.Sweep(name) != nil {
		return nil, status.Errorf(codes.NotFound, "%s is a sweep: delete its trials with `coordinator job delete --where sweep=%[1]s`", name)
	}
	var named []*api.JobRecord
	for _, r := range fsm.Jobs() {
		if byName && r.Submit.Name == name {
			named = append(named, r)
		}
	}
	switch len(named) {
	case 0:
		return nil, status.Errorf(codes.NotFound, "there is no job %.80q: deleting needs the whole id or name; `coordinator job list` shows them", name)
	case 1:
		return named[0], nil
	}
	return nil, status.Errorf(codes.NotFound, "%d jobs have the name %q, such as %s and %s: give their ids, or choose them with --where", len(named), name, named[0].Submit.Job, named[1].Submit.Job)
}

// deleteJobs proposes a Raft entry that deletes jobs. policy is the retention policy that selected the
// jobs, or nil if a user asked for the deletion.
func (s *storageService) deleteJobs(ctx context.Context, ids []string, policy *api.Retention) error {
	if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: ids, Policy: policy}}}); err != nil {
		return err
	}
	var deleted []string
	for _, id := range ids {
		if s.replica.FSM().IsJobDeleted(id) {
			deleted = append(deleted, id)
		}
	}
	s.log.Info("jobs deleted", zap.Strings("jobs", deleted), zap.Bool("retention", policy != nil))
	return nil
}

// unusedJobID derives a job's ID from its name and request ID. If that ID belongs to another job, even
// a deleted one, unusedJobID tries alternatives in a fixed order. So every retry of a request gets the
// same ID.
func (s *jobService) unusedJobID(name, requestID string) string {
	fsm, id := s.replica.FSM(), job.ID(name, requestID)
	for n := 1; ; n++ {
		if r := fsm.Job(id); r == nil && !fsm.IsJobDeleted(id) || r.GetSubmit().GetRequestId() == requestID {
			return id
		}
		id = job.ID(name, fmt.Sprint(requestID, " ", n))
	}
}

func (s *storageService) DeleteData(ctx context.Context, req *api.DeleteDataRequest) (*api.Deletion, error) {
	if !req.GetDryRun() {
		sum, err := digest.Parse(req.GetSet())
		if err != nil {
			return nil, invalidArgument(err)
		}
		// If the dataset's deletion count has changed, it is already deleted and this call is a retry.
		if s.replica.FSM().Datasets()[sum].DeletionCount != req.GetDeletions() {
			return &api.Deletion{}, nil
		}
	}
	v := s.buildInventory()
	set, err := v.findDatasetToDelete(req.GetSet())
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
	// Delete the folds' copies before the original dataset, so that a retry can still find them.
	for _, dataset := range append(v.unusedFoldDatasets(set.Manifest), set) {
		if !req.GetDryRun() {
			if err := s.deleteDataset(ctx, dataset, nil); err != nil {
				return nil, err
			}
		}
		reply.Sets, reply.Bytes = append(reply.Sets, dataset), reply.Bytes+dataset.OwnBytes
	}
	return reply, nil
}

// unusedFoldDatasets returns the per-fold copies that cross-validations have made of a dataset. It
// leaves out the copies that a job still needs.
func (v *storageInventory) unusedFoldDatasets(manifest string) (copies []*api.SetUsage) {
	for _, j := range v.jobs {
		set, stored := v.datasetsByDigest[j.DataSet]
		isFoldCopy := stored && j.crossValidationParent.GetDataSet() == manifest
		if isFoldCopy && set.NeededBy == "" && !slices.Contains(copies, set.SetUsage) {
			copies = append(copies, set.SetUsage)
		}
	}
	return copies
}

// findDatasetToDelete finds a dataset or a blob (stored weights) by its name, or by a prefix of its
// manifest's digest. Blobs have no individual names, but older releases listed them under a name. So a
// blob matches only if no dataset does.
func (v *storageInventory) findDatasetToDelete(name string) (*api.SetUsage, error) {
	const minDigestPrefixLen = 8
	matches := slices.DeleteFunc(v.datasetsLargestFirst(), func(s datasetDiskUsage) bool {
		matchesName := name != "" && s.Name == name
		matchesDigest := len(name) >= minDigestPrefixLen && strings.HasPrefix(s.Manifest, name)
		return !matchesName && !matchesDigest
	})
	if datasets := slices.DeleteFunc(slices.Clone(matches), datasetDiskUsage.IsBlob); len(datasets) > 0 {
		matches = datasets
	}
	switch {
	case len(matches) == 1:
		return matches[0].SetUsage, nil
	case len(matches) > 1:
		choices := apitext.FormatSetVersions(lists.Map(matches, func(s datasetDiskUsage) *api.SetUsage { return s.SetUsage }))
		return nil, status.Errorf(codes.NotFound, "%q matches %d data sets, %s: give the manifest that `coordinator data list` shows", name, len(matches), choices)
	case core.Builtin(name):
		return nil, status.Errorf(codes.FailedPrecondition, "data set %s is built in and takes no space: `coordinator data list` shows the stored sets", name)
	}
	return nil, status.Errorf(codes.NotFound, "there is no data set %.80q: give a name or at least %d digits of a manifest from `coordinator data list`", name, minDigestPrefixLen)
}

// deleteDataset proposes a Raft entry that deletes a dataset. policy is the retention policy that
// selected the dataset, or nil if a user asked for the deletion. It fails if a new job needs the
// dataset.
func (s *storageService) deleteDataset(ctx context.Context, dataset *api.SetUsage, policy *api.Retention) error {
	sum, err := digest.Parse(dataset.Manifest)
	if err == nil {
		err = s.propose(ctx, &api.Entry{Body: &api.Entry_DataDelete{DataDelete: &api.DataDelete{Manifest: dataset.Manifest, Deletions: dataset.Deletions, Policy: policy}}})
	}
	if err != nil {
		return err
	}
	if s.replica.FSM().Datasets()[sum].DeletionCount == dataset.Deletions {
		return status.Errorf(codes.Aborted, "a new job needs %s: wait until it has ended", dataset.Title())
	}
	s.log.Info("data set deleted", zap.String("data", dataset.Name), zap.String("manifest", dataset.Manifest), zap.Bool("retention", policy != nil))
	return nil
}
