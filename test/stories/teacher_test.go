package stories

import (
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cluster/compute"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/runs/verify"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/kernels"
	"convoy/test/clustertest"
	"convoy/train"
	"convoy/worker"
)

// A school is a folder with labelled images, unlabelled ones, and a calibrated teacher.
type school struct {
	t   *testing.T
	dir string
}

const (
	labelledEach, unlabelledEach, foreign = 30, 100, 40
	smallNetwork                          = "model={layers: [{type: conv, out: 8, kernel: 3, stride: 2}, {type: relu}, {type: gap}, {type: linear, out: 2}]}"
)

// draw writes n noisy images of a colour, which are large enough to be streamed.
func (s school) draw(folder string, n int, seed uint64, c color.RGBA) {
	dir, random := filepath.Join(s.dir, folder), rand.New(rand.NewPCG(seed, 1))
	s.must(os.MkdirAll(dir, 0o755))
	for i := range n {
		m, shade := image.NewRGBA(image.Rect(0, 0, 40, 40)), uint8(random.IntN(40))
		for at := range 40 * 40 {
			noise := func() uint8 { return shade + uint8(random.IntN(90)) }
			m.SetRGBA(at%40, at/40, color.RGBA{c.R + noise(), c.G + noise(), c.B + noise(), 255})
		}
		f, err := os.Create(filepath.Join(dir, fmt.Sprintf("%03d.png", i)))
		s.must(err)
		s.must(png.Encode(f, m))
		s.must(f.Close())
	}
}

func (s school) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newSchool(t *testing.T) school { return newSchoolOf(t, smallNetwork) }

// newSchoolOf is newSchool with the network of the teacher.
func newSchoolOf(t *testing.T, network string) school {
	s := school{t, t.TempDir()}
	for i, c := range []color.RGBA{{R: 120}, {G: 120}} {
		s.draw(fmt.Sprint("set/train/", i), labelledEach, uint64(10+i), c)
		s.draw(fmt.Sprint("set/test/", i), labelledEach, uint64(20+i), c)
		s.draw(fmt.Sprint("more/", i), unlabelledEach, uint64(30+i), c)
	}
	s.draw("more/foreign", foreign, 40, color.RGBA{B: 120})
	f, err := job.ParseOverrides(network, "data.dir="+filepath.Join(s.dir, "set"), "epochs=6", "batch=12", "optimizer.lr=0.3")
	s.must(err)
	result, err := train.Run(t.Context(), f, train.Options{Dir: filepath.Join(s.dir, "run"), Threads: 1})
	s.must(err)
	trained, err := scoring.Open(result.Dir)
	s.must(err)
	set, err := prepare.Opener{}.Data(t.Context(), &f)
	s.must(err)
	pool := kernels.NewPool(1)
	defer pool.Close()
	_, err = trained.Calibrate(t.Context(), pool, set, scoring.CalibrateOptions{Split: data.Test, Accept: 0.95})
	s.must(err)
	file, _, err := trained.Export(scoring.Safetensors)
	s.must(err)
	s.must(os.WriteFile(filepath.Join(s.dir, "teacher.safetensors"), file, 0o644))
	return s
}

// student opens a job that learns from the teacher.
func (s school) student(settings ...string) prepare.Job {
	s.t.Helper()
	f, err := job.ParseOverrides(append([]string{
		smallNetwork, "data.dir=" + filepath.Join(s.dir, "set"), "data.unlabelled_dir=" + filepath.Join(s.dir, "more"),
		"teacher=" + filepath.Join(s.dir, "teacher.safetensors"), "epochs=2", "batch=20", "micro_batches=4", "optimizer.lr=0.1", "input.normalize=unit",
	}, settings...)...)
	s.must(err)
	j, err := prepare.Opener{}.Job(s.t.Context(), f)
	s.must(err)
	s.t.Cleanup(j.Close)
	return j
}

var studentRequests atomic.Int64

func submitStudent(c *clustertest.Cluster, j prepare.Job) string {
	s, err := c.Client.Submit(c.T.Context(), j.Submission(fmt.Sprintf("student-%016d", studentRequests.Add(1)), ""))
	c.Must(err, "submit")
	return s.Job
}

// uncached returns a cluster whose only worker keeps no answers, so that each block asks the teacher.
func uncached(t *testing.T) *clustertest.Cluster {
	c := clustertest.Start(t, clustertest.Config{})
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.FeatureCache = compute.NewFeatureCache(0) })
	return c
}

// TestStudent: three workers divide the teacher's pass, and train the weights of one worker that shares
// nothing. The images that the teacher finds unfamiliar are counted, and their pixels change nothing.
func TestStudent(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	s, p := newSchool(t), &tap{}
	c, alone := clustertest.Start(t, clustertest.Config{}), uncached(t)
	p.addWorkers(c, 3)
	j := s.student()
	done := c.WaitDone(submitStudent(c, j))
	if want := alone.WaitDone(submitStudent(alone, j)).Digest; done.Digest != want || done.TestAccuracy < 0.95 {
		t.Errorf("digest %s and accuracy %v, want %s and at least 0.95", done.Digest, done.TestAccuracy, want)
	}
	if _, n := p.counts(); n < int64(j.Recipe.Data.Train) || n >= 2*int64(j.Recipe.Data.Train) { // a worker that stalls loses its claims
		t.Errorf("the teacher saw %d images of %d", n, j.Recipe.Data.Train)
	}
	if done.Unfamiliar < foreign || done.Unfamiliar > foreign+unlabelledEach/2 {
		t.Errorf("%d unfamiliar images, want a few more than %d", done.Unfamiliar, foreign)
	}
	s.draw("more/foreign", foreign, 41, color.RGBA{B: 125})
	if other := c.WaitDone(submitStudent(c, s.student())); other.Digest != done.Digest || other.RecipeHash == done.RecipeHash {
		t.Errorf("other unfamiliar images give the digest %s, want %s with another recipe", other.Digest, done.Digest)
	}
}

// TestStudentWithOtherSettings: each way to compute a step gets the same lessons on any number of workers,
// and a verification gets them too.
func TestStudentWithOtherSettings(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	s := newSchool(t)
	c, alone := clustertest.Start(t, clustertest.Config{Workers: 3}), uncached(t)
	finder := runs.Finder{Dial: func() (*client.Client, error) { return c.Dial(nil), nil }}
	defer func() { s.must(finder.Close()) }()
	for _, settings := range []string{
		"augment.mixup=0.4 augment.flip=true batch=21", "local_steps=3", "wire=bf16", "class_weights=balanced data.window=1",
		"model.freeze=backbone", "audit=0.5", "data.unlabelled_dir= input.resize=24",
	} {
		j := s.student(strings.Fields(settings)...)
		done := c.WaitDone(submitStudent(c, j))
		if want := alone.WaitDone(submitStudent(alone, j)).Digest; done.Digest != want {
			t.Errorf("%s: digest %s, want %s", settings, done.Digest, want)
		}
		run, err := finder.Run(t.Context(), done.Job)
		s.must(err)
		record, err := run.Record(t.Context())
		s.must(err)
		pool := kernels.NewPool(2)
		report, err := record.Verify(t.Context(), verify.Options{To: -1, Pool: pool})
		pool.Close()
		if err != nil || report.First != nil || report.Verified == 0 {
			t.Errorf("%s: verification gives %+v, %v", settings, report, err)
		}
	}
}

func TestKilledInTeachersPass(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	j, p := newSchool(t).student(), &tap{}
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	var calls atomic.Int64
	reached, killed := make(chan string, 1), make(chan struct{})
	p.before = func(ctx context.Context, worker, method string) {
		if method != "ShareFeatures" {
			return
		}
		n := calls.Add(1)
		if n == 9 {
			reached <- worker
		}
		if n >= 9 {
			select {
			case <-killed:
			case <-ctx.Done():
			}
		}
	}
	id := submitStudent(c, j)
	leader := c.Leader()
	p.addWorkers(c, 3)
	victim := <-reached
	c.WaitFor(id, func(s *api.JobStatus) bool { return s.Extraction.GetTeacher() })
	c.KillWorker(victim)
	c.Kill(leader)
	close(killed)
	done, alone := c.WaitDone(id), uncached(t)
	if want := alone.WaitDone(submitStudent(alone, j)).Digest; done.Digest != want || done.Unfamiliar < foreign {
		t.Errorf("digest %s with %d unfamiliar images, want %s and at least %d", done.Digest, done.Unfamiliar, want, foreign)
	}
	clustertest.CheckLedger(t, c.Rows(id), done)
}
