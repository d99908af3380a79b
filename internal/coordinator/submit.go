package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/job/coding"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/keys"
	"convoy/models"
)

var requestIDPattern = regexp.MustCompile(`^[0-9a-z-]{16,64}$`)

// maxSubmitEntryBytes limits the size of a Raft entry that submits jobs, so that the entry commits
// quickly. The largest entries list a network layer by layer twice: in the user's job file, and in the
// resolved configuration (the recipe).
const maxSubmitEntryBytes = 256 << 10

// maxReplicatedChangesBytes is what a job's schedule.changes may add to its entry in a cluster. A local run
// sends its entries to no other coordinator, so it takes all that a job file can have.
const maxReplicatedChangesBytes = 1 << 20

// maxOwnerOrSweepNameBytes limits the length of a job owner's name and of a sweep's name, which are stored in
// the Raft log and shown in lists.
const maxOwnerOrSweepNameBytes = 128

// Submit validates a job, makes sure that a quorum of the coordinators stores its data, and proposes
// the job to the Raft log. Submit is idempotent: a request with the same request ID returns the same
// job.
func (s *jobService) Submit(ctx context.Context, req *api.SubmitRequest) (*api.SubmitResponse, error) {
	req.Owner = s.resolveJobOwner(ctx, req.Owner)
	if err := checkRequestID(req.GetRequestId()); err != nil {
		return nil, err
	}
	if j := s.findJobByRequestID(req.GetRequestId()); j != nil {
		return &api.SubmitResponse{Job: j}, nil
	}
	if err := s.copyBaseJob(ctx, req); err != nil {
		return nil, err
	}
	t, err := s.validateJob(ctx, req)
	if err != nil {
		return nil, err
	}
	id, entry := t.submitEntry.GetJob(), &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: t.submitEntry}}
	if err := s.commitJobInputs(ctx, []validatedJob{t}); err != nil {
		return nil, err
	}
	if err := s.submitFoldJobs(ctx, req, id, t.recipe); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, entry); err != nil {
		return nil, err
	}
	j := s.findJobByRequestID(req.GetRequestId())
	if j == nil {
		return nil, status.Errorf(codes.Aborted, "job %s was not accepted: submit it again", id)
	}
	s.log.Info("job submitted", zap.String("job", j.GetJob()), zap.String("recipe_hash", j.GetRecipeHash()))
	return &api.SubmitResponse{Job: j}, nil
}

// validateJob parses and resolves a submitted job file, and checks that the job fits into the cluster's
// memory. It writes nothing.
func (s *jobService) validateJob(ctx context.Context, req *api.SubmitRequest) (t validatedJob, err error) {
	file, err := job.Parse(req.GetJobFile(), "job file", req.GetSet()...)
	if err != nil {
		return t, invalidArgument(err)
	}
	if t.manifest, err = resolveManifest(file, req.GetManifest()); err != nil {
		return t, invalidArgument(err)
	}
	if file, t.recipe, err = resolveJobFile(file, t.manifest); err != nil {
		return t, invalidArgument(err)
	}
	entry, err := s.buildSubmitEntry(ctx, req.GetRequestId(), req.GetOwner(), file, t.recipe, req)
	if err != nil {
		return t, err
	}
	t.submitEntry = entry.GetJobSubmit()
	return t, s.queryClusterMemoryLimits(ctx).checkAndRecordJobMemory(t.submitEntry, t.recipe, 1)
}

// findJobByRequestID returns the job that an earlier Submit call with this request ID created, or nil.
func (s *jobService) findJobByRequestID(requestID string) *api.JobStatus {
	id, _ := s.replica.FSM().JobIDForRequest(requestID)
	j, _ := s.replica.Job(id)
	return j
}

func checkRequestID(id string) error {
	if !requestIDPattern.MatchString(id) {
		return status.Errorf(codes.InvalidArgument, "request id %.80q: want 16 to 64 characters of 0-9, a-z and -", id)
	}
	return nil
}

// resolveJobFile fills in the defaults of a job file, and returns the file with its recipe, the settings
// that determine the model. It fails if the client has not loaded the weights that the job names.
func resolveJobFile(file job.File, m core.Manifest) (job.File, job.Recipe, error) {
	file, recipe, err := resolve.Job(file, m)
	if err == nil {
		err = resolve.CheckWeightsLoaded(file, recipe)
	}
	return file, recipe, err
}

// resolveManifest returns the manifest of a job's dataset. clientManifest is the manifest that the
// client sent with the job. It may be empty if the dataset is built in.
func resolveManifest(file job.File, clientManifest []byte) (core.Manifest, error) {
	if core.Builtin(file.Data.Name) {
		m := core.Digits().Manifest
		if len(clientManifest) > 0 && digest.Of(clientManifest) != m.Digest() {
			return m, file.Errorf("data.name", "the manifest is not that of the built-in data set %q: run the same release everywhere", file.Data.Name)
		}
		return m, nil
	}
	if len(clientManifest) == 0 {
		return core.Manifest{}, file.Errorf("data.name", "%w; the job came without a manifest: `coordinator job submit` reads the folder and sends it, and base_job takes that of an earlier job", core.NeedsFolder(file.Data.Name))
	}
	m, err := parseManifest(clientManifest)
	if err == nil && (m.Builtin() || m.Name != file.Data.Name) {
		err = file.Errorf("data.name", "the manifest is of data set %q, the job's is %q: submit the job again with its own data", m.Name, file.Data.Name)
	}
	return m, err
}

// maxDuplicateImageReportBytes limits api.Copies, the client's report on images that are duplicated between
// a dataset's splits. The report is stored in the Raft log, and needs only a few sentences and paths.
const maxDuplicateImageReportBytes = 16 << 10

// clientDatasetStats is the part of a submit request that holds the client's measurements of the
// dataset: duplicates, aspect ratios and warnings.
type clientDatasetStats interface {
	GetCopies() *api.Copies
	GetAspectRatios() []float32
	GetDataWarnings() []string
}

// buildSubmitEntry validates the rest of a submit request, and returns the Raft entry that creates the
// job. Two fields are set later: the memory needs by checkAndRecordJobMemory, and the model card's
// FigureBox by commitJobInputs.
func (s *jobService) buildSubmitEntry(ctx context.Context, requestID, owner string, file job.File, recipe job.Recipe, stats clientDatasetStats) (*api.Entry, error) {
	copies, ratios := stats.GetCopies(), stats.GetAspectRatios()
	if len(ratios) > coding.MaxAspectRatioSamples || slices.ContainsFunc(ratios, func(r float32) bool { return !(r > 0 && r <= math.MaxFloat32) }) {
		return nil, status.Errorf(codes.InvalidArgument, "aspect_ratios: want at most %d finite numbers above 0", coding.MaxAspectRatioSamples)
	}
	if n := len(strings.Join(stats.GetDataWarnings(), "\n")); n > api.MaxDataWarningBytes {
		return nil, status.Errorf(codes.InvalidArgument, "data_warnings: %d bytes, want at most %d", n, api.MaxDataWarningBytes)
	}
	if n := proto.Size(copies); n > maxDuplicateImageReportBytes {
		return nil, status.Errorf(codes.InvalidArgument, "copies: %d bytes, want at most %d", n, maxDuplicateImageReportBytes)
	}
	if d := recipe.Data; int64(copies.GetValidation()) > int64(d.Val) || int64(copies.GetTest()) > int64(d.Test) {
		return nil, status.Errorf(codes.InvalidArgument, "%d validation and %d test examples are copies, of %d and %d: count them in the job's data set", copies.GetValidation(), copies.GetTest(), d.Val, d.Test)
	}
	files, err := coding.Parse(copies.GetFiles())
	// Reject an invalid description of the image files here, because no replica could write a model
	// card with it.
	if err := cmp.Or(err, files.Check(recipe.Data.Values)); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "copies.files %v", err)
	}
	if file.Priority > 0 && callerIdentity(ctx).Role == keys.User {
		return nil, status.Errorf(codes.PermissionDenied, "priority %d would take workers from other users: give 0 or less, or ask an admin to submit the job", file.Priority)
	}
	if len(owner) > maxOwnerOrSweepNameBytes || strings.ContainsFunc(owner, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return nil, status.Errorf(codes.InvalidArgument, "owner %.80q: want at most %d bytes of printable text: set CONVOY_USER to such a name", owner, maxOwnerOrSweepNameBytes)
	}
	if _, deleted := s.replica.FSM().JobIDForRequest(requestID); deleted {
		return nil, status.Error(codes.AlreadyExists, "the job of this request has ended and was deleted: submit again with a new request id")
	}
	entry := &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{
		RequestId: requestID, Job: s.unusedJobID(job.NameInID(file), requestID), Name: file.Name,
		Recipe: recipe.Canonical(), JobFile: file.YAML(),
		CheckpointEvery: uint64(file.Checkpoint.Every), CheckpointKeep: uint32(file.Checkpoint.Keep), CheckpointBest: file.BestBy(),
		WorkersMin: uint32(file.Workers.Min), WorkersMax: uint32(file.Workers.Max), Audit: file.Audit,
		Priority: int32(file.Priority), Owner: owner, Tags: file.Labels.Tags, Notes: file.Labels.Notes, Copies: copies,
		Card: &api.CardFacts{Background: file.Data.Background, Files: copies.GetFiles()}, AspectRatios: ratios, DataWarnings: stats.GetDataWarnings(),
	}}}
	changes := recipe.Schedule.ChangesBytes()
	if changes > maxReplicatedChangesBytes && !s.cfg.isStandalone() {
		return nil, status.Errorf(codes.InvalidArgument, "schedule.changes takes %d bytes of the log, and a cluster accepts %d: train this job with `coordinator train --job`", changes, maxReplicatedChangesBytes)
	}
	if n := proto.Size(entry) - changes; n > maxSubmitEntryBytes {
		return nil, status.Errorf(codes.InvalidArgument, "the job takes %d bytes of the log, at most %d: shorten model.layers", n, maxSubmitEntryBytes)
	}
	return entry, nil
}

// ensureDatasetCommitted replicates a dataset or a blob (stored weights) to a quorum, and records that
// in the Raft log, unless it is committed already. While the disks are full, it fails in both cases, so
// that no new job is accepted.
func (s *jobService) ensureDatasetCommitted(ctx context.Context, m core.Manifest) error {
	if err := s.storage.checkQuorumDiskSpace(ctx, "a new job", 0); err != nil {
		return err
	}
	if set := s.replica.FSM().Datasets()[m.Digest()]; !set.StoredOnQuorum {
		return s.replicateAndCommitDataset(ctx, m, set.DeletionCount)
	}
	return nil
}

// replicateAndCommitDataset replicates a dataset's shards to a quorum of the coordinators, and proposes
// the Raft entry that commits the dataset.
func (s *jobService) replicateAndCommitDataset(ctx context.Context, m core.Manifest, deletionCount uint64) error {
	commit, err := s.replicateDataset(ctx, m, deletionCount)
	if err != nil {
		return err
	}
	return s.propose(ctx, &api.Entry{Body: &api.Entry_DataCommit{DataCommit: commit}})
}

// replicateDataset makes sure that a quorum of the coordinators stores the manifest and all shards of a
// dataset or blob. It returns the DataCommit that the caller must propose to the Raft log.
func (s *jobService) replicateDataset(ctx context.Context, m core.Manifest, deletionCount uint64) (*api.DataCommit, error) {
	sum := m.Digest()
	if !m.Builtin() {
		manifest := m.Canonical()
		// Each uploaded shard is on a quorum of the coordinators, but not always on the same quorum. So
		// this coordinator first fetches all shards, and then sends each peer the shards that the peer
		// is missing. If a fetch fails, the quorum call below reports the missing shards.
		gatherErr := s.shards.pinAndStoreManifest(m, deletionCount)
		if gatherErr == nil {
			gatherErr = s.shards.fetchMissingShards(ctx, m)
		}
		err := s.shards.callAllAndAwaitQuorum(ctx, client.ManifestLimit(quorumWriteTimeout, manifest), "the upload of "+m.Title()+" is complete", "send the shards that MissingShards lists, and submit again",
			func(ctx context.Context, c peerStoreClient) error {
				if _, err := c.StoreManifest(ctx, &api.StoreManifestRequest{Manifest: manifest, Deletions: deletionCount}); err != nil {
					return err
				}
				reply, err := c.Lacking(ctx, &api.MissingShardsRequest{Manifest: manifest})
				if missing := len(reply.GetSha256()); err == nil && missing > 0 && gatherErr != nil {
					err = fmt.Errorf("%d of %d shards are missing", missing, len(m.Shards))
				}
				if err != nil || len(reply.GetSha256()) == 0 {
					return err
				}
				return s.shards.sendShards(ctx, c, m, reply.GetSha256())
			})
		if err != nil {
			return nil, err
		}
	}
	return &api.DataCommit{ManifestDigest: sum[:], Deletions: deletionCount}, nil
}

// commitStartingWeights commits the pretrained weights or the saved training state from which a job
// starts, if it has any. It returns an error if they do not fit the job's network.
func (s *jobService) commitStartingWeights(ctx context.Context, r job.Recipe) error {
	start := r.Stored()
	if start == (job.Start{}) {
		return nil
	}
	blob, err := s.commitBlob(ctx, start, "state "+start.State+" to start from")
	if err != nil {
		return err
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return invalidArgument(err)
	}
	if err := state.VerifyWarmStartBlob(r, blob, net.NumParams()); err != nil {
		return invalidArgument(err)
	}
	return nil
}

// commitBlob replicates a blob, such as pretrained weights or a teacher model, to a quorum, records
// that in the Raft log, and opens the blob. description names the blob in error messages.
func (s *jobService) commitBlob(ctx context.Context, stored job.Start, description string) (blob *core.Blob, err error) {
	m, err := s.findBlobManifest(ctx, stored, description)
	if err != nil {
		return nil, err
	}
	// Validate the blob's manifest before it is recorded in the Raft log.
	if _, err := core.OpenBlob(m, s.shards.store.Get); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%s: %v: submit the job together with its weights, or the run that it continues", description, err)
	}
	if err := s.ensureDatasetCommitted(ctx, m); err != nil {
		return nil, err
	}
	// A blob that was committed earlier may still be missing on this coordinator, so fetch it.
	if err = s.shards.fetchMissingManifestAndShards(ctx, m.Digest()); err == nil {
		blob, err = s.shards.store.Blob(m.Digest())
	}
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s: %v: submit again", description, err)
	}
	return blob, nil
}

// findBlobManifest returns the manifest of a blob (stored weights). Either the store has the manifest
// from an earlier job, or the client has uploaded the manifest as a shard with the same digest.
func (s *jobService) findBlobManifest(ctx context.Context, stored job.Start, description string) (core.Manifest, error) {
	sum, err := digest.Parse(stored.Manifest)
	if err != nil {
		return core.Manifest{}, invalidArgument(err)
	}
	if m, err := s.shards.store.Manifest(sum); err == nil {
		return m, nil
	}
	b, err := s.shards.readOrFetchShard(ctx, sum)
	if err != nil {
		return core.Manifest{}, status.Errorf(codes.FailedPrecondition, "%s is not in the cluster: submit the job together with its weights, or the run that it continues", description)
	}
	return parseManifest(b)
}
