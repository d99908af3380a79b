package commands

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cmd/internal/cli/follow"
	"convoy/internal/coordinator"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// hookReceiver records calls. While it hangs, it answers none.
type hookReceiver struct {
	url string

	mu     sync.Mutex
	bodies []string
	hangs  bool
}

func receiveHooks(t *testing.T, status int) *hookReceiver {
	h := &hookReceiver{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil { // the sender was killed
			return
		}
		h.mu.Lock()
		h.bodies = append(h.bodies, string(body))
		hangs := h.hangs
		h.mu.Unlock()
		if hangs {
			<-r.Context().Done()
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(server.Close)
	h.url = server.URL + "/HUSH"
	return h
}

func (h *hookReceiver) hang(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hangs = on
}

func (h *hookReceiver) events(t *testing.T) (all []follow.EndJSON) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, body := range h.bodies {
		all = append(all, decode[follow.EndJSON](t, body))
	}
	return all
}

// exportedSteps counts the training steps of each run in the folders that match.
func exportedSteps(t *testing.T, folders ...string) (steps []int) {
	files, _ := filepath.Glob(filepath.Join(append(folders, "*tfevents*")...))
	for _, file := range files {
		steps = append(steps, bytes.Count(contentOf(t, file), []byte("train/loss")))
	}
	return steps
}

func TestWebhookOutlivesTheLeader(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	h := receiveHooks(t, http.StatusOK)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	finish := func(seed int) string { return c.WaitDone(c.Submit(clustertest.Job(1, seed), clustertest.Small())).Job }
	hook, err := follow.WebhookFlags{URL: h.url}.ForCluster(zap.NewNop())
	c.Must(err, "webhook")
	settled := func() {
		c.Eventually("empty outbox", func(context.Context) bool {
			return strings.Contains(c.Replicas[c.Leader()].Scrape(), "\nconvoy_webhook_pending 0\n")
		})
	}
	restartAll := func() {
		for id := range c.Replicas {
			c.Kill(id)
		}
		for _, m := range c.Members {
			c.StartReplica(coordinator.Config{ID: m.ID, Members: c.Members, Webhook: hook}, c.Listen(m.Address), c.Listen(m.RaftAddress))
		}
		settled()
	}
	finish(1) // before the webhook is switched on
	restartAll()
	h.hang(true)
	first, second := finish(2), finish(3)
	c.Eventually("call", func(context.Context) bool { return len(h.events(t)) > 0 })
	h.hang(false)
	c.Kill(c.Leader())
	settled()

	got, calls := h.events(t), map[string]int{}
	for _, e := range got {
		calls[e.Job.Job]++
	}
	if len(calls) != 2 || calls[first] < 2 || calls[second] == 0 || got[0].ID != got[1].ID || got[0].ID == got[len(got)-1].ID {
		t.Errorf("calls %v, want %s again with its ID, and %s", calls, first, second)
	}
	if restartAll(); len(h.events(t)) != len(got) {
		t.Error("a restart repeats delivered events")
	}
	status := decode[runs.StatusJSON](t, command(t, "job", "status", first, "-o", "json", "--addr", c.Addresses()))
	if status.Recipe = got[0].Job.Recipe; !reflect.DeepEqual(status, got[0].Job) { // the recipe is indented further
		t.Errorf("posted %+v, status %+v", got[0].Job, status)
	}
}

func TestTensorBoardOutlivesTheLeader(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	job, dir, h := c.Submit(clustertest.Job(10_000, 1), clustertest.Small()), t.TempDir(), receiveHooks(t, http.StatusOK)
	args := []string{"job", "watch", job, "--tensorboard", dir, "--addr", c.Addresses(), "--timeout", "5m"}
	var watching sync.WaitGroup
	watching.Go(func() { ran(t, append(args, "--webhook", h.url)...) })
	c.Watch(job, func(s *api.JobStatus) bool { return s.Committed > 0 })
	c.StopWorker("w1")
	c.Eventually("live export", func(context.Context) bool { n := exportedSteps(t, dir, job); return len(n) == 1 && n[0] > 0 })
	c.Kill(c.Leader())
	c.AddWorker()
	c.WaitMore(job)
	last, err := c.Client.Cancel(t.Context(), job)
	c.Must(err, "cancel")
	watching.Wait()
	live := exportedSteps(t, dir, job)[0]
	ran(t, args...)
	if again := exportedSteps(t, dir, job)[0]; live != int(last.TrainingSteps) || again != live {
		t.Errorf("%d of %d steps, and %d after a second call", live, last.TrainingSteps, again)
	}
	if got := h.events(t); len(got) != 1 || got[0].Event != "job.cancelled" {
		t.Errorf("%+v", got)
	}
}

func TestReportersOfTrain(t *testing.T) {
	t.Parallel()
	out, later, h := filepath.Join(t.TempDir(), "run"), t.TempDir(), receiveHooks(t, http.StatusNotFound)
	inside := filepath.Join(out, "tb")
	for _, bad := range [][]string{{"--tensorboard", "commands.go"}, {"--webhook", "HUSH"}, {"--webhook", h.url, "--webhook-secret-file", "HUSH"}, {"--pprof-listen", "6060"}} {
		code, _, said := ran(t, append(append(small(t), "--out", out), bad...)...)
		if code != 2 || runs.IsFolder(out) || strings.Contains(said, "HUSH") {
			t.Errorf("%v: exit code %d: %s", bad, code, said)
		}
	}
	res, said := trained(t, append(small(t), "--out", out, "--tensorboard", inside, "--webhook", h.url)...)
	if got := h.events(t); len(got) != 1 || got[0].Job.Digest != res.Digest || !strings.Contains(said, "answers 404") || strings.Contains(said, "HUSH") {
		t.Errorf("%+v\n%s", got, said)
	}
	for _, dir := range []string{inside, later} {
		command(t, "train", "--resume", out, "--tensorboard", dir)
		if got := exportedSteps(t, dir, "run", "*"); !slices.Equal(got, []int{10}) {
			t.Errorf("%s has %v steps", dir, got)
		}
	}
}

func TestReportersOfASweep(t *testing.T) {
	t.Parallel()
	dir, h := t.TempDir(), receiveHooks(t, http.StatusOK)
	file, out := filepath.Join(dir, "s.yaml"), filepath.Join(dir, "run")
	if err := os.WriteFile(file, []byte("model: lenet-relu\nsweep: {method: grid, parameters: {seed: [1, 2]}}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{append(small(t), "--sweep", file, "--out", out), {"train", "--resume", out}} {
		command(t, append(args, "--tensorboard", filepath.Join(dir, "tb"), "--webhook", h.url)...)
		if got := exportedSteps(t, dir, "tb", "run", "*"); !slices.Equal(got, []int{8, 8}) || len(h.events(t)) != 2 {
			t.Errorf("%v: %v steps and %d calls", args, got, len(h.events(t)))
		}
	}
}
