//go:build long

package limited

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/models"
)

func TestMain(m *testing.M) {
	code := testenv.WithOwnConfig(m.Run)
	if err := testenv.RemovePrograms(); err != nil {
		fmt.Println(err)
		code = 1
	}
	os.Exit(code)
}

// A shape is a job in which one thing takes most of the memory.
type shape struct {
	name                       string
	train, test, side, classes int
	workers, threads, epochs   int
	job                        string
	weights                    bool // it starts from the model of the same job
}

var shapes = []shape{
	{
		name: "large set", train: 3200, test: 200, side: 256, classes: 4, workers: 1, threads: 2,
		job: "batch: 16\nmodel: {layers: [{type: avgpool, kernel: 16}, {type: flatten}, {type: linear, out: 4}]}",
	},
	{
		name: "given weights", train: 32, test: 16, side: 64, classes: 4, workers: 3, threads: 1, epochs: 3, weights: true,
		job: "batch: 16\nmodel: {layers: [{type: flatten}, {type: linear, out: 4096}, {type: relu}, {type: linear, out: 4}]}",
	},
	{
		name: "workers add", train: 64, test: 16, side: 5, classes: 4, workers: 3, threads: 1,
		job: "batch: 16\nmicro_batches: 8\nmodel: {layers: [{type: conv, out: 768, kernel: 3}, {type: relu}, {type: conv, out: 1024, kernel: 3}, {type: flatten}, {type: linear, out: 4}]}",
	},
	{
		name: "many classes", train: 20000, test: 512, side: 4, classes: 20000, workers: 2, threads: 2,
		job: "batch: 1024\nmodel: {layers: [{type: flatten}, {type: linear, out: 20000}]}",
	},
	{
		name: "large activations", train: 64, test: 260, side: 128, classes: 4, workers: 1, threads: 8,
		job: "batch: 32\nmodel: {layers: [{type: conv, out: 32, kernel: 3}, {type: relu}, {type: conv, out: 16, kernel: 1}, {type: gap}, {type: linear, out: 4}]}",
	},
}

// TestTheNeedSuffices gives train, and each process of a cluster, exactly what the job is said
// to need. None is killed, and the model is that of a run without a limit.
func TestTheNeedSuffices(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Race|skip.Emulation, "it only starts the programs")
	newGroup(t, 1<<30)
	for _, s := range shapes {
		t.Run(s.name, func(t *testing.T) {
			if s.name != "workers add" {
				skip.Large(t)
			}
			r := &run{shape: s, t: t, dir: t.TempDir(), bin: testenv.BuildPrograms(t), start: inGroup}
			r.prepare()
			if set := int64(s.train * s.side * s.side); s.name == "large set" && set < 2*r.need.Together(s.workers) {
				t.Fatalf("a set of %d bytes is not large for %+v", set, r.need)
			}
			t.Run("train", r.trainLimited)
			t.Run("cluster", r.clusterLimited)
		})
	}
}

type run struct {
	shape
	t        *testing.T
	dir, bin string
	start    starter
	need     models.Need
	digest   string
}

func (r *run) path(name string) string { return filepath.Join(r.dir, name) }

func (r *run) coordinator() string { return filepath.Join(r.bin, "coordinator") }

// prepare writes the set and the job, and trains without a limit.
func (r *run) prepare() {
	r.writeSplit("train", r.train)
	r.writeSplit("test", r.test)
	file := fmt.Sprintf("name: limited\ndata: {dir: set}\nepochs: %d\noptimizer: {lr: 0.001, momentum: 0.9}\nworkers: {min: %d}\n%s\n", max(1, r.epochs), r.workers, r.job)
	train := func(out string) {
		must(r.t, os.WriteFile(r.path("job.yaml"), []byte(file), 0o600))
		if output, err := exec.Command(r.coordinator(), r.training(out)...).CombinedOutput(); err != nil {
			r.t.Fatalf("%v\n%s", err, output)
		}
	}
	if r.weights {
		train("first")
		file = strings.Replace(file, "model: {", "model: {weights: first/"+rundir.Model+", ", 1)
	}
	train("free")
	trained, err := scoring.Open(r.path("free"))
	must(r.t, err)
	r.need, err = models.NeedOf(trained.Recipe)
	must(r.t, err)
	r.digest = r.digestOf(r.t, "free")
}

func (r *run) training(out string) []string {
	return []string{"train", "--job", r.path("job.yaml"), "--out", r.path(out), "--workers", strconv.Itoa(r.workers), "--threads", strconv.Itoa(r.threads), "--no-progress"}
}

func (r *run) digestOf(t *testing.T, out string) string {
	result, err := os.ReadFile(filepath.Join(r.path(out), rundir.Result))
	must(t, err)
	return digestIn(t, result)
}

func digestIn(t *testing.T, text []byte) string {
	var result struct{ Digest string }
	if err := json.Unmarshal(text, &result); err != nil || result.Digest == "" {
		t.Fatalf("no digest (%v) in %s", err, text)
	}
	return result.Digest
}

func (r *run) trainLimited(t *testing.T) {
	must(t, os.RemoveAll(r.path("limited")))
	r.start(t, "train", r.need.Together(r.workers), append([]string{r.coordinator()}, r.training("limited")...)...).check(t)
	if got := r.digestOf(t, "limited"); got != r.digest {
		t.Errorf("digest %s, want %s", got, r.digest)
	}
}

func (r *run) clusterLimited(t *testing.T) {
	addr, nats, cache := testenv.ReserveAddress(t), testenv.ReserveAddress(t), t.TempDir()
	all := []*process{r.start(t, "coordinator", r.need.CoordinatorFor(r.workers),
		r.coordinator(), "serve", "--store", t.TempDir(), "--listen", addr, "--nats-listen", nats, "--http", "off")}
	for range r.workers {
		all = append(all, r.start(t, "worker", r.need.Worker,
			filepath.Join(r.bin, "worker"), "--addr", addr, "--nats", nats, "--cache", cache, "--threads", strconv.Itoa(r.threads)))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for _, p := range all {
		defer p.stop(t)
		go func() {
			<-p.ended
			cancel()
		}()
	}
	command := func(args ...string) []byte {
		c := exec.CommandContext(ctx, r.coordinator(), append(args, "--addr", addr, "--timeout", "1m")...)
		var stderr strings.Builder
		c.Stderr = &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", args, err, &stderr)
		}
		return out
	}
	command("job", "submit", r.path("job.yaml"), "--watch")
	if got := digestIn(t, command("job", "status", "limited", "-o", "json")); got != r.digest {
		t.Errorf("digest %s, want %s", got, r.digest)
	}
}

// writeSplit writes random images and their labels as NumPy's arrays.
func (r *run) writeSplit(split string, n int) {
	must(r.t, os.MkdirAll(r.path("set"), 0o700))
	pixels := io.LimitReader(rand.NewChaCha8([32]byte{byte(n)}), int64(n*r.side*r.side))
	r.writeArray("x_"+split, fmt.Sprintf("'descr': '|u1', 'shape': (%d, %d, %[2]d)", n, r.side), pixels)
	var labels []byte
	for i := range n {
		labels = binary.LittleEndian.AppendUint32(labels, uint32(i%r.classes))
	}
	r.writeArray("y_"+split, fmt.Sprintf("'descr': '<i4', 'shape': (%d,)", n), strings.NewReader(string(labels)))
}

func (r *run) writeArray(name, about string, values io.Reader) {
	f, err := os.Create(r.path("set/" + name + ".npy"))
	must(r.t, err)
	w := bufio.NewWriter(f)
	_, headErr := fmt.Fprintf(w, "\x93NUMPY\x01\x00\x76\x00%-117s\n", "{"+about+", 'fortran_order': False}")
	_, err = io.Copy(w, values)
	must(r.t, errors.Join(headErr, err, w.Flush(), f.Close()))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
