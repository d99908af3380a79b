package runs

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/job"
)

// lookEvery is the time between two looks at the files of a run that is followed.
const lookEvery = 200 * time.Millisecond

// Folders is the Reader of the runs and sweeps in and below some folders. Their IDs are their
// paths. It opens no other path, so an ID may come from a browser. It is safe for concurrent use.
type Folders struct {
	dirs  []string
	fixed bool // runs never changes

	mu      sync.Mutex
	runs    []*folder
	expires time.Time
}

// NewFolders returns the source of the runs in folders, including those that start later. A trial's
// folder selects its sweep.
func NewFolders(dirs ...string) *Folders {
	f := &Folders{}
	for _, dir := range dirs {
		if dir = filepath.Clean(dir); trialAt(dir) != nil {
			dir = filepath.Dir(dir)
		}
		f.dirs = append(f.dirs, dir)
	}
	return f
}

func (f *Folders) all(ctx context.Context) []*folder {
	f.mu.Lock()
	defer f.mu.Unlock()
	began := time.Now()
	if f.fixed || began.Before(f.expires) {
		return f.runs
	}
	known := map[[2]string]*folder{} // they remember what they have read
	for _, r := range f.runs {
		known[[2]string{r.dir, r.job}] = r
	}
	found := newScanner()
	for _, dir := range f.dirs {
		_ = found.add(context.WithoutCancel(ctx), dir) // a folder that is gone has no runs
	}
	f.runs = found.runs
	for i, r := range f.runs {
		if old := known[[2]string{r.dir, r.job}]; old != nil {
			f.runs[i] = old
		}
	}
	f.expires = began.Add(restFactor * time.Since(began))
	return f.runs
}

func (f *Folders) run(ctx context.Context, id string) (*folder, error) {
	all := f.all(ctx)
	if i := slices.IndexFunc(all, func(r *folder) bool { return r.dir == id }); i >= 0 {
		return all[i], nil
	}
	return nil, &client.Error{Code: codes.NotFound, Text: fmt.Sprintf("there is no run %.200q in %s", id, platform.Command(f.dirs...))}
}

// named gives a trial's sweep the ID that it has here. Two folders may have the same sweep.
func (f *Folders) named(r *folder, s *api.JobStatus) *api.JobStatus {
	if r.plan != nil && !f.fixed {
		s = proto.CloneOf(s)
		s.Sweep = r.home
	}
	return s
}

// LocalName returns a relative path for files about a job. All runs of one recipe have the same
// job ID, so that of a run begins with the name of its folder.
func LocalName(ctx context.Context, from Reader, id string) string {
	if f, ok := from.(*Folders); ok {
		if r, err := f.run(ctx, id); err == nil {
			home, _ := filepath.Abs(r.home) // without it, the job's ID serves
			return filepath.Join(".", filepath.Base(home), filepath.Base(r.started().job))
		}
	}
	return id
}

// Only returns a Reader that looks for a run's data set only in its own folder. Another run may have
// the same examples under other file names.
func Only(ctx context.Context, from Reader, id string) Reader {
	if f, ok := from.(*Folders); ok {
		if r, err := f.run(ctx, id); err == nil {
			return r.Reader()
		}
	}
	return from
}

func (f *Folders) Status(ctx context.Context, id string) (*api.JobStatus, error) {
	r, err := f.run(ctx, id)
	if err != nil {
		return nil, err
	}
	s, err := r.Status(ctx)
	if err != nil {
		return nil, err
	}
	return f.named(r, s), nil
}

// repeat calls look until it reports that something in a folder has ended. It fails if no process
// trains there any more, because only a user can continue that.
func repeat(ctx context.Context, home string, look func() (ended bool, err error)) error {
	for {
		training := inUse(home) // before the look, which then sees all that the process wrote
		if ended, err := look(); ended || err != nil {
			return err
		}
		if !training {
			return Stopped{home}
		}
		if !sleep.For(ctx, lookEvery) {
			return ctx.Err()
		}
	}
}

// Stopped is the error of following a run or sweep that was interrupted.
type Stopped struct{ home string }

func (s Stopped) Error() string {
	return fmt.Sprintf("%s was interrupted: continue with `%s`", platform.Quote(s.home), platform.Coordinator("train", "--resume", s.home))
}

// changes calls see with each value of get that differs from the last one.
func changes[T proto.Message](ctx context.Context, home string, get func() (T, error), ended func(T) bool, see func(T) error) error {
	var last T
	return repeat(ctx, home, func() (bool, error) {
		now, err := get()
		if err != nil || proto.Equal(now, last) {
			return false, err
		}
		last = now
		return ended(now), see(now)
	})
}

func (f *Folders) Watch(ctx context.Context, id string, see func(*api.JobStatus) error) error {
	r, err := f.run(ctx, id)
	if err != nil {
		return err
	}
	return changes(ctx, r.home, func() (*api.JobStatus, error) { return r.started().Status(ctx) }, func(s *api.JobStatus) bool { return s.Phase.Ended() }, see)
}

// started returns r, or the same run with its job's folder if r was found before it had one.
func (r *folder) started() *folder {
	if r.job == "" && MadeByTrain(r.dir) {
		return runAt(r.dir)
	}
	return r
}

func (f *Folders) Rows(ctx context.Context, id string, step uint64) iter.Seq2[*api.LedgerRow, error] {
	r, err := f.run(ctx, id)
	if err != nil {
		return func(yield func(*api.LedgerRow, error) bool) { yield(nil, err) }
	}
	return r.started().Rows(ctx, step)
}

// ErrNoLog is the error of Logs for a run whose events are not in its folder.
var ErrNoLog = errors.New("has no log")

func (f *Folders) Logs(ctx context.Context, id string, following bool, see func(*api.LogLine) error) error {
	r, err := f.run(ctx, id)
	if err != nil {
		return err
	}
	seen := 0
	return repeat(ctx, r.home, func() (ended bool, err error) {
		events := r.started().events()
		if len(events) == 0 && r.plan == nil && !inUse(r.home) {
			return true, failure.Usagef("%s %w: name the folder in which `coordinator train` ran", platform.Quote(id), ErrNoLog)
		}
		for ; seen < len(events) && err == nil; seen++ {
			ended, err = ended || events[seen].Ending != nil, see(events[seen])
		}
		return ended || !following, err
	})
}

func (f *Folders) Search(ctx context.Context, q client.Query) ([]*api.JobStatus, int, error) {
	var all []*api.JobStatus
	for _, l := range (&scanner{runs: f.all(ctx)}).read(nil) {
		all = append(all, f.named(l.Run.(*folder), l.Status))
	}
	return q.Among(all)
}

// SearchPage has the number of earlier jobs as its token.
func (f *Folders) SearchPage(ctx context.Context, q client.Query, token string) (client.Page, error) {
	first, err := strconv.ParseUint("0"+token, 10, 31)
	if err != nil {
		return client.Page{}, &client.Error{Code: codes.InvalidArgument, Text: fmt.Sprintf("%.40q is not a page of the list: start with the first one", token)}
	}
	if q.Limit > 0 {
		q.Limit += int(first)
	}
	jobs, total, err := f.Search(ctx, q)
	page := client.Page{Jobs: jobs[min(int(first), len(jobs)):], Total: total}
	if len(jobs) < total {
		page.Next = strconv.Itoa(len(jobs))
	}
	return page, err
}

func (f *Folders) WriteModel(ctx context.Context, id string, best bool, to *os.File) (*api.JobStatus, error) {
	r, err := f.run(ctx, id)
	if err != nil {
		return nil, err
	}
	return r.WriteModel(ctx, best, to)
}

func (f *Folders) Manifest(ctx context.Context, d job.Data) (core.Manifest, error) {
	for _, r := range f.all(ctx) {
		if m, err := scoring.ManifestAround(r.home, d); err == nil && m != nil {
			return *m, nil
		}
	}
	return core.Manifest{}, fmt.Errorf("data set %s is not in the run's folder", d.Name)
}

func (f *Folders) Shard(ctx context.Context, sha digest.Sum) (shard []byte, err error) {
	err = os.ErrNotExist
	for _, r := range f.all(ctx) {
		if shard, err = scoring.ShardsIn(ctx, filepath.Join(r.home, rundir.Data))(sha); err == nil {
			break
		}
	}
	return shard, err
}

func (f *Folders) FileNames(ctx context.Context, d job.Data) (packed []byte, err error) {
	for _, r := range f.all(ctx) {
		if packed, err = scoring.NamesAround(r.home, d); packed != nil {
			break
		}
	}
	return packed, err
}
