package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/ps/control"
)

const (
	// retentionEnforcementInterval is how often the leader applies the retention policy. Each pass lists all
	// jobs and datasets. A longer interval lets the disk exceed the policy's limits for longer.
	retentionEnforcementInterval = 30 * time.Second
	// retentionGracePeriod is how long retention spares a job after its end, and a dataset after its
	// upload. The job's user may still be downloading the model, and the dataset's job is about to be
	// submitted.
	retentionGracePeriod = time.Minute
)

func (s *storageService) Retain(ctx context.Context, req *api.RetainRequest) (*api.RetainResponse, error) {
	policy := cmp.Or(req.GetPolicy(), s.replica.FSM().RetentionPolicy(), &api.Retention{})
	if min(policy.MaxAgeSeconds, policy.MaxJobs, policy.MaxBytes) < 0 {
		return nil, status.Error(codes.InvalidArgument, "a limit of retention is negative: want 0 for no limit, or more")
	}
	// Ignore the grace period in this preview, because the jobs and datasets that it spares are deleted
	// a minute later anyway.
	jobs, datasets, err := s.selectForDeletion(ctx, policy, 0)
	if err == nil {
		err = s.measureJobSizes(ctx, jobs)
	}
	if err != nil {
		return nil, err
	}
	due := &api.Deletion{Sets: datasets, MoreJobs: uint32(max(len(jobs)-maxJobsOrDatasetsPerCall, 0))}
	for i, j := range jobs {
		due.Bytes += j.diskBytes
		if i < maxJobsOrDatasetsPerCall {
			due.Jobs = append(due.Jobs, j.toProto())
		}
	}
	for _, set := range datasets {
		due.Bytes += set.OwnBytes
	}
	if req.GetPolicy() != nil && !req.GetDryRun() {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_Retention{Retention: policy}}); err != nil {
			return nil, err
		}
		s.log.Info("retention set", zap.Stringer("text", policy))
	}
	return &api.RetainResponse{Policy: policy, Due: due, Suspended: s.replica.FSM().SuspendedRetentionPolicy()}, nil
}

// applyRetention deletes the jobs and datasets that exceed the limits of the cluster's retention
// policy.
func (s *storageService) applyRetention(ctx context.Context, grace time.Duration) error {
	policy := s.replica.FSM().RetentionPolicy()
	jobs, datasets, err := s.selectForDeletion(ctx, policy, grace)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(jobs, maxJobsOrDatasetsPerCall) {
		ids := lists.Map(batch, func(j jobDiskUsage) string { return j.Submit.Job })
		if err := s.deleteJobs(ctx, ids, policy); err != nil {
			return err
		}
	}
	for _, set := range datasets {
		if err := s.deleteDataset(ctx, set, policy); err != nil {
			return err
		}
	}
	return nil
}

func (s *storageService) selectForDeletion(ctx context.Context, p *api.Retention, grace time.Duration) ([]jobDiskUsage, []*api.SetUsage, error) {
	if proto.Size(p) == 0 {
		return nil, nil, nil
	}
	pass := &retentionPass{storageInventory: s.buildInventory(), policy: p, now: time.Now(), gracePeriod: grace}
	if p.MaxBytes > 0 {
		if err := s.measureJobSizes(ctx, pass.jobs); err != nil {
			return nil, nil, err
		}
	}
	pass.selectJobsAndDatasets()
	return pass.jobsToDelete, pass.datasetsToDelete, nil
}

// retentionPass selects the jobs and datasets that a retention policy deletes. It simulates each
// deletion in its own copy of the inventory, and deletes nothing itself.
type retentionPass struct {
	*storageInventory
	policy      *api.Retention
	now         time.Time
	gracePeriod time.Duration

	// foldJobsByParent lists the fold jobs of each cross-validation. They are deleted with their parent
	// job, and do not count towards the policy's limit of jobs.
	foldJobsByParent        map[string][]jobDiskUsage
	usedBytesAfterDeletions int64 // the disk usage after the deletions selected so far
	jobsToDelete            []jobDiskUsage
	datasetsToDelete        []*api.SetUsage
}

// selectJobsAndDatasets selects what to delete, least recently used first. In that order a dataset
// comes after all jobs that used it.
func (p *retentionPass) selectJobsAndDatasets() {
	p.usedBytesAfterDeletions = p.totalJobBytes() + p.totalDatasetBytes
	p.foldJobsByParent = map[string][]jobDiskUsage{}
	for _, j := range p.jobs {
		if id := j.crossValidationParent.GetSubmit().GetJob(); id != "" && !j.exemptFromRetention {
			p.foldJobsByParent[id] = append(p.foldJobsByParent[id], j)
		}
	}
	p.jobs = slices.DeleteFunc(p.jobs, func(j jobDiskUsage) bool { return j.exemptFromRetention || j.crossValidationParent != nil })
	slices.SortStableFunc(p.jobs, func(a, b jobDiskUsage) int { return cmp.Compare(a.EndedUnixNanos, b.EndedUnixNanos) })
	datasets := p.datasetsLargestFirst()
	slices.SortStableFunc(datasets, func(a, b datasetDiskUsage) int { return cmp.Compare(a.UsedUnixNanos, b.UsedUnixNanos) })
	for i, j := range p.jobs {
		for ; len(datasets) > 0 && datasets[0].UsedUnixNanos < j.EndedUnixNanos; datasets = datasets[1:] {
			p.markUnusedDatasetIfOverLimit(datasets[0])
		}
		surplus := p.policy.MaxJobs > 0 && int64(len(p.jobs)-i) > p.policy.MaxJobs
		if (surplus || p.exceedsSizeOrAge(j.EndedUnixNanos)) && p.now.Sub(time.Unix(0, j.EndedUnixNanos)) >= p.gracePeriod {
			p.markJobForDeletion(j)
		}
	}
	for _, set := range datasets {
		p.markUnusedDatasetIfOverLimit(set)
	}
}

// exceedsSizeOrAge reports whether the remaining disk usage exceeds the policy's size limit, or a job
// or dataset that was last used at lastUsedNanos exceeds its age limit.
func (p *retentionPass) exceedsSizeOrAge(lastUsedNanos int64) bool {
	tooLarge := p.policy.MaxBytes > 0 && p.usedBytesAfterDeletions > p.policy.MaxBytes
	tooOld := p.policy.MaxAgeSeconds > 0 && p.now.Sub(time.Unix(0, lastUsedNanos)).Seconds() > float64(p.policy.MaxAgeSeconds)
	return tooLarge || tooOld
}

func (p *retentionPass) markJobForDeletion(j jobDiskUsage) {
	for _, fold := range p.foldJobsByParent[j.Submit.Job] {
		p.markJobForDeletion(fold)
	}
	p.jobsToDelete, p.usedBytesAfterDeletions = append(p.jobsToDelete, j), p.usedBytesAfterDeletions-j.diskBytes
	if set, ok := p.datasetsByDigest[j.DataSet]; ok {
		if set.Jobs--; set.Jobs == 0 && j.crossValidationParent != nil {
			p.markDatasetForDeletion(set)
		}
	}
	for _, name := range control.BlobManifestDigestsOf(j.JobRecord) {
		if blob, ok := p.datasetsByDigest[name]; ok {
			if blob.Jobs--; blob.Jobs == 0 {
				p.markDatasetForDeletion(blob)
			}
		}
	}
}

func (p *retentionPass) markUnusedDatasetIfOverLimit(dataset datasetDiskUsage) {
	_, remains := p.datasetsByDigest[dataset.Manifest]
	isUnused := remains && dataset.Jobs == 0
	if isUnused && p.exceedsSizeOrAge(dataset.UsedUnixNanos) && p.now.Sub(dataset.committedAt) >= p.gracePeriod {
		p.markDatasetForDeletion(dataset)
	}
}

func (p *retentionPass) markDatasetForDeletion(dataset datasetDiskUsage) {
	dataset.OwnBytes = p.exclusiveBytes(dataset)
	p.datasetsToDelete, p.usedBytesAfterDeletions = append(p.datasetsToDelete, dataset.SetUsage), p.usedBytesAfterDeletions-dataset.OwnBytes
	delete(p.datasetsByDigest, dataset.Manifest)
	for name := range dataset.bytesByFile {
		p.refCountByFile[name]--
	}
}
