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
	"convoy/cluster/resolve"
	"convoy/cluster/state"
	"convoy/data/core"
	"convoy/digest"
	"convoy/job"
	"convoy/job/coding"
	"convoy/job/crop"
	"convoy/keys"
	"convoy/models"
)

var requestIDPattern = regexp.MustCompile(`^[0-9a-z-]{16,64}$`)

// maxEntry is the most bytes that a log entry may have, so that it commits fast. The longest
// entries list a network layer by layer, once in the job file and once in the recipe.
const maxEntry = 256 << 10

const maxOwner = 128 // bytes

// Submit checks the whole job first. Then it makes sure that a majority of the replicas has the
// data, and writes the job to the log. A client can safely repeat a request: the same request
// id gives the same job.
func (s *jobService) Submit(ctx context.Context, req *api.SubmitRequest) (*api.SubmitResponse, error) {
	req.Owner = s.owner(ctx, req.Owner)
	if err := checkRequestID(req.GetRequestId()); err != nil {
		return nil, err
	}
	if j := s.submitted(req.GetRequestId()); j != nil {
		return &api.SubmitResponse{Job: j}, nil
	}
	t, err := s.checkJob(ctx, req)
	if err != nil {
		return nil, err
	}
	id, entry := t.submit.GetJob(), &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: t.submit}}
	if err := s.commitTrials(ctx, []trial{t}); err != nil {
		return nil, err
	}
	if err := s.submitFolds(ctx, req, id, t.recipe); err != nil {
		return nil, err
	}
	if err := s.propose(ctx, entry); err != nil {
		return nil, err
	}
	j := s.submitted(req.GetRequestId())
	if j == nil {
		return nil, status.Errorf(codes.Aborted, "job %s was not accepted: submit it again", id)
	}
	s.log.Info("job submitted", zap.String("job", j.GetJob()), zap.String("recipe_hash", j.GetRecipeHash()))
	return &api.SubmitResponse{Job: j}, nil
}

// checkJob checks the job of a request, and writes nothing.
func (s *jobService) checkJob(ctx context.Context, req *api.SubmitRequest) (t trial, err error) {
	file, err := job.Parse(req.GetJobFile(), "job file")
	if err != nil {
		return t, invalid(err)
	}
	if t.manifest, err = manifestOf(file, req.GetManifest()); err != nil {
		return t, invalid(err)
	}
	if file, t.recipe, err = resolveJob(file, t.manifest); err != nil {
		return t, invalid(err)
	}
	entry, err := s.submitEntry(ctx, req.GetRequestId(), req.GetOwner(), file, t.recipe, req)
	if err != nil {
		return t, err
	}
	t.submit = entry.GetJobSubmit()
	return t, s.room(ctx).admit(t.submit, t.recipe, 1)
}

// submitted returns the job that an earlier call with this request id submitted, or nil.
func (s *jobService) submitted(requestID string) *api.JobStatus {
	id, _ := s.replica.FSM().Requested(requestID)
	j, _ := s.replica.Job(id)
	return j
}

func checkRequestID(id string) error {
	if !requestIDPattern.MatchString(id) {
		return status.Errorf(codes.InvalidArgument, "request id %.80q: want 16 to 64 characters of 0-9, a-z and -", id)
	}
	return nil
}

// resolveJob completes a job file, and checks that the client has loaded its weights.
func resolveJob(file job.File, m core.Manifest) (job.File, job.Recipe, error) {
	file, recipe, err := resolve.Job(file, m)
	if err == nil {
		err = resolve.Loaded(file, recipe)
	}
	return file, recipe, err
}

// manifestOf finds the manifest of a job's data set. given is the manifest that the client sent
// with the job. It may be empty if the data set is built in.
func manifestOf(file job.File, given []byte) (core.Manifest, error) {
	if core.Builtin(file.Data.Name) {
		m := core.Digits().Manifest
		if len(given) > 0 && digest.Of(given) != m.Digest() {
			return m, file.Errorf("data.name", "the manifest is not that of the built-in data set %q: run the same release everywhere", file.Data.Name)
		}
		return m, nil
	}
	if len(given) == 0 {
		return core.Manifest{}, file.Errorf("data.name", "%w; the job came without a manifest: `coordinator job submit` reads the folder and sends it", core.NeedsFolder(file.Data.Name))
	}
	m, err := parseManifest(given)
	if err == nil && (m.Builtin() || m.Name != file.Data.Name) {
		err = file.Errorf("data.name", "the manifest is of data set %q, the job's is %q: submit the job again with its own data", m.Name, file.Data.Name)
	}
	return m, err
}

// maxCopiesBytes bounds a job's api.Copies, which has a few sentences and paths.
const maxCopiesBytes = 16 << 10

// dataFacts is a request with what the client has measured in a job's data set.
type dataFacts interface {
	GetCopies() *api.Copies
	GetAspectRatios() []float32
	GetDataWarnings() []string
}

// submitEntry returns the log entry that submits a job, without its needs and its figures' box: see
// room.admit and figureBox.
func (s *jobService) submitEntry(ctx context.Context, requestID, owner string, file job.File, recipe job.Recipe, facts dataFacts) (*api.Entry, error) {
	copies, ratios := facts.GetCopies(), facts.GetAspectRatios()
	if len(ratios) > crop.Samples || slices.ContainsFunc(ratios, func(r float32) bool { return !(r > 0 && r <= math.MaxFloat32) }) {
		return nil, status.Errorf(codes.InvalidArgument, "aspect_ratios: want at most %d finite numbers above 0", crop.Samples)
	}
	if n := len(strings.Join(facts.GetDataWarnings(), "\n")); n > api.MaxDataWarningBytes {
		return nil, status.Errorf(codes.InvalidArgument, "data_warnings: %d bytes, want at most %d", n, api.MaxDataWarningBytes)
	}
	if n := proto.Size(copies); n > maxCopiesBytes {
		return nil, status.Errorf(codes.InvalidArgument, "copies: %d bytes, want at most %d", n, maxCopiesBytes)
	}
	if d := recipe.Data; int64(copies.GetValidation()) > int64(d.Val) || int64(copies.GetTest()) > int64(d.Test) {
		return nil, status.Errorf(codes.InvalidArgument, "%d validation and %d test examples are copies, of %d and %d: count them in the job's data set", copies.GetValidation(), copies.GetTest(), d.Val, d.Test)
	}
	files, err := coding.Parse(copies.GetFiles())
	if err := cmp.Or(err, files.Check(recipe.Data.Values)); err != nil { // no replica could write such a card
		return nil, status.Errorf(codes.InvalidArgument, "copies.files %v", err)
	}
	if file.Priority > 0 && caller(ctx).Role == keys.User {
		return nil, status.Errorf(codes.PermissionDenied, "priority %d would take workers from other users: give 0 or less, or ask an admin to submit the job", file.Priority)
	}
	if len(owner) > maxOwner || strings.ContainsFunc(owner, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return nil, status.Errorf(codes.InvalidArgument, "owner %.80q: want at most %d bytes of printable text: set CONVOY_USER to such a name", owner, maxOwner)
	}
	if _, deleted := s.replica.FSM().Requested(requestID); deleted {
		return nil, status.Error(codes.AlreadyExists, "the job of this request has ended and was deleted: submit again with a new request id")
	}
	entry := &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{
		RequestId: requestID, Job: s.freeID(job.NameInID(file), requestID), Name: file.Name,
		Recipe: recipe.Canonical(), JobFile: file.YAML(),
		CheckpointEvery: uint64(file.Checkpoint.Every), CheckpointKeep: uint32(file.Checkpoint.Keep), CheckpointBest: file.BestBy(),
		WorkersMin: uint32(file.Workers.Min), WorkersMax: uint32(file.Workers.Max), Audit: file.Audit,
		Priority: int32(file.Priority), Owner: owner, Tags: file.Labels.Tags, Notes: file.Labels.Notes, Copies: copies,
		Card: &api.CardFacts{Background: file.Data.Background, Files: copies.GetFiles()}, AspectRatios: ratios, DataWarnings: facts.GetDataWarnings(),
	}}}
	if n := proto.Size(entry); n > maxEntry {
		return nil, status.Errorf(codes.InvalidArgument, "the job takes %d bytes of the log, at most %d: shorten model.layers", n, maxEntry)
	}
	return entry, nil
}

// commitData makes sure that a majority of the replicas has a data set or a blob, and records
// that in the log. It refuses any job while the disks are full.
func (s *jobService) commitData(ctx context.Context, m core.Manifest) error {
	if err := s.storage.hasSpace(ctx, "a new job", 0); err != nil {
		return err
	}
	if set := s.replica.FSM().Sets()[m.Digest()]; !set.Present {
		return s.storeData(ctx, m, set.Deletions)
	}
	return nil
}

// storeData is commitData for a set that the coordinators do not store yet.
func (s *jobService) storeData(ctx context.Context, m core.Manifest, deletions uint64) error {
	commit, err := s.spread(ctx, m, deletions)
	if err != nil {
		return err
	}
	return s.propose(ctx, &api.Entry{Body: &api.Entry_DataCommit{DataCommit: commit}})
}

// spread makes sure that a majority of the replicas has a data set or a blob, and returns the record
// of that for the log.
func (s *jobService) spread(ctx context.Context, m core.Manifest, deletions uint64) (*api.DataCommit, error) {
	sum := m.Digest()
	if !m.Builtin() {
		manifest := m.Canonical()
		// Each shard is on a majority of the replicas, but not always on the same
		// majority. So this replica gathers all shards and sends the others those that
		// they lack. The error below reports shards that this replica could not get.
		gathered := s.shards.keepManifest(m, deletions)
		if gathered == nil {
			gathered = s.shards.fetchShards(ctx, m)
		}
		err := s.shards.onMajority(ctx, client.ManifestLimit(storeLimit, manifest), "the upload of "+m.Title()+" is complete", "send the shards that MissingShards lists, and submit again",
			func(ctx context.Context, c storeClient) error {
				if _, err := c.StoreManifest(ctx, &api.StoreManifestRequest{Manifest: manifest, Deletions: deletions}); err != nil {
					return err
				}
				reply, err := c.Lacking(ctx, &api.MissingShardsRequest{Manifest: manifest})
				if missing := len(reply.GetSha256()); err == nil && missing > 0 && gathered != nil {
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
	return &api.DataCommit{ManifestDigest: sum[:], Deletions: deletions}, nil
}

// commitStart makes sure that a majority of the replicas has the state that a job starts from,
// and records that in the log. It returns an error if the state does not fit the job's network.
func (s *jobService) commitStart(ctx context.Context, r job.Recipe) error {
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
		return invalid(err)
	}
	if err := state.Check(r, blob, net.NumParams()); err != nil {
		return invalid(err)
	}
	return nil
}

// commitBlob is commitData for a blob, which it returns. what names it in errors.
func (s *jobService) commitBlob(ctx context.Context, stored job.Start, what string) (blob *core.Blob, err error) {
	m, err := s.blobManifest(ctx, stored, what)
	if err != nil {
		return nil, err
	}
	if _, err := core.OpenBlob(m, s.shards.store.Get); err != nil { // before it is recorded
		return nil, status.Errorf(codes.InvalidArgument, "%s: %v: submit the job together with its weights, or the run that it continues", what, err)
	}
	if err := s.commitData(ctx, m); err != nil {
		return nil, err
	}
	if err = s.shards.completeSet(ctx, m.Digest()); err == nil { // commitData skips a recorded set, which this replica may lack
		blob, err = s.shards.store.Blob(m.Digest())
	}
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s: %v: submit again", what, err)
	}
	return blob, nil
}

// blobManifest finds the manifest of a blob. Either the store has it from an earlier job, or a
// client uploaded it as a shard. The digest of that shard is the digest of the manifest.
func (s *jobService) blobManifest(ctx context.Context, stored job.Start, what string) (core.Manifest, error) {
	sum, err := digest.Parse(stored.Manifest)
	if err != nil {
		return core.Manifest{}, invalid(err)
	}
	if m, err := s.shards.store.Manifest(sum); err == nil {
		return m, nil
	}
	b, err := s.shards.shard(ctx, sum)
	if err != nil {
		return core.Manifest{}, status.Errorf(codes.FailedPrecondition, "%s is not in the cluster: submit the job together with its weights, or the run that it continues", what)
	}
	return parseManifest(b)
}
