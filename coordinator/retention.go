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
	retainEvery = 30 * time.Second
	// retainGrace protects a job that has just ended, whose user may be fetching its model, and
	// a set that has just arrived, whose job is about to follow.
	retainGrace = time.Minute
)

func (s *storageService) Retain(ctx context.Context, req *api.RetainRequest) (*api.RetainResponse, error) {
	policy := cmp.Or(req.GetPolicy(), s.replica.FSM().Retention(), &api.Retention{})
	if min(policy.MaxAgeSeconds, policy.MaxJobs, policy.MaxBytes) < 0 {
		return nil, status.Error(codes.InvalidArgument, "a limit of retention is negative: want 0 for no limit, or more")
	}
	// The answer includes what only the grace protects, since that ends within a minute.
	jobs, sets, err := s.due(ctx, policy, 0)
	if err == nil {
		err = s.measure(ctx, jobs)
	}
	if err != nil {
		return nil, err
	}
	due := &api.Deletion{Sets: sets, MoreJobs: uint32(max(len(jobs)-mostListed, 0))}
	for i, j := range jobs {
		due.Bytes += j.bytes
		if i < mostListed {
			due.Jobs = append(due.Jobs, j.usage())
		}
	}
	for _, set := range sets {
		due.Bytes += set.OwnBytes
	}
	if req.GetPolicy() != nil && !req.GetDryRun() {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_Retention{Retention: policy}}); err != nil {
			return nil, err
		}
		s.log.Info("retention set", zap.Stringer("text", policy))
	}
	return &api.RetainResponse{Policy: policy, Due: due}, nil
}

// retain deletes what the policy says.
func (s *storageService) retain(ctx context.Context, grace time.Duration) error {
	policy := s.replica.FSM().Retention()
	jobs, sets, err := s.due(ctx, policy, grace)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(jobs, mostListed) {
		ids := lists.Map(batch, func(j storedJob) string { return j.Submit.Job })
		if err := s.deleteJobs(ctx, ids, policy); err != nil {
			return err
		}
	}
	for _, set := range sets {
		if err := s.deleteSet(ctx, set, policy); err != nil {
			return err
		}
	}
	return nil
}

func (s *storageService) due(ctx context.Context, p *api.Retention, grace time.Duration) ([]storedJob, []*api.SetUsage, error) {
	if proto.Size(p) == 0 {
		return nil, nil, nil
	}
	pass := &retentionPass{inventory: s.inventory(), policy: p, now: time.Now(), grace: grace}
	if p.MaxBytes > 0 {
		if err := s.measure(ctx, pass.jobs); err != nil {
			return nil, nil, err
		}
	}
	pass.choose()
	return pass.dueJobs, pass.dueSets, nil
}

// retentionPass chooses what goes, and takes it out of its inventory.
type retentionPass struct {
	*inventory
	policy *api.Retention
	now    time.Time
	grace  time.Duration

	folds   map[string][]storedJob // by their job; they go with it, and do not count as jobs
	bytes   int64                  // that remain
	dueJobs []storedJob
	dueSets []*api.SetUsage
}

// choose goes through jobs and sets by their last use, so a set comes after all its jobs.
func (p *retentionPass) choose() {
	p.bytes = p.jobBytes() + p.setBytes
	p.folds = map[string][]storedJob{}
	for _, j := range p.jobs {
		if id := j.foldOf.GetSubmit().GetJob(); id != "" && !j.protected {
			p.folds[id] = append(p.folds[id], j)
		}
	}
	p.jobs = slices.DeleteFunc(p.jobs, func(j storedJob) bool { return j.protected || j.foldOf != nil })
	slices.SortStableFunc(p.jobs, func(a, b storedJob) int { return cmp.Compare(a.EndedUnixNanos, b.EndedUnixNanos) })
	sets := p.largestSets()
	slices.SortStableFunc(sets, func(a, b storedSet) int { return cmp.Compare(a.UsedUnixNanos, b.UsedUnixNanos) })
	for i, j := range p.jobs {
		for ; len(sets) > 0 && sets[0].UsedUnixNanos < j.EndedUnixNanos; sets = sets[1:] {
			p.considerSet(sets[0])
		}
		surplus := p.policy.MaxJobs > 0 && int64(len(p.jobs)-i) > p.policy.MaxJobs
		if (surplus || p.exceeds(j.EndedUnixNanos)) && p.now.Sub(time.Unix(0, j.EndedUnixNanos)) >= p.grace {
			p.takeJob(j)
		}
	}
	for _, set := range sets {
		p.considerSet(set)
	}
}

// exceeds reports whether something that was last used then is beyond the limit of age or size.
func (p *retentionPass) exceeds(used int64) bool {
	return p.policy.MaxBytes > 0 && p.bytes > p.policy.MaxBytes ||
		p.policy.MaxAgeSeconds > 0 && p.now.Sub(time.Unix(0, used)).Seconds() > float64(p.policy.MaxAgeSeconds)
}

func (p *retentionPass) takeJob(j storedJob) {
	for _, fold := range p.folds[j.Submit.Job] {
		p.takeJob(fold)
	}
	p.dueJobs, p.bytes = append(p.dueJobs, j), p.bytes-j.bytes
	if set, ok := p.sets[j.DataSet]; ok {
		if set.Jobs--; set.Jobs == 0 && j.foldOf != nil {
			p.takeSet(set)
		}
	}
	for _, name := range control.BlobsOf(j.JobRecord) {
		if blob, ok := p.sets[name]; ok {
			if blob.Jobs--; blob.Jobs == 0 {
				p.takeSet(blob)
			}
		}
	}
}

func (p *retentionPass) considerSet(set storedSet) {
	if _, left := p.sets[set.Manifest]; left && set.Jobs == 0 && p.exceeds(set.UsedUnixNanos) && p.now.Sub(set.committed) >= p.grace {
		p.takeSet(set)
	}
}

func (p *retentionPass) takeSet(set storedSet) {
	set.OwnBytes = p.own(set)
	p.dueSets, p.bytes = append(p.dueSets, set.SetUsage), p.bytes-set.OwnBytes
	delete(p.sets, set.Manifest)
	for name := range set.files {
		p.holders[name]--
	}
}
