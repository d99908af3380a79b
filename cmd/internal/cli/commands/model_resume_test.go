//go:build unix

package commands

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"convoy/cmd/internal/cli"
	"convoy/internal/formats/csvout"
	"convoy/internal/system/sleep"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
)

// linkMany fills the folder many with links to the files of inTree's set, and to its broken one.
func linkMany(t *testing.T, n int) {
	must(t, os.Mkdir("many", 0o755))
	for i := range n {
		must(t, os.Link(fmt.Sprintf("set/%s/%d.png", []string{"=red", "grün", "sky"}[i%3], i/3%12), fmt.Sprintf("many/%05d.png", i)))
	}
	must(t, os.Link("tree/b/d.png", "many/00007-broken.png"))
}

func matching(t *testing.T, pattern string) []string {
	names, err := filepath.Glob(pattern)
	must(t, err)
	return names
}

// sameAsStdout compares a file with the output of a command that keeps no parts.
func sameAsStdout(t *testing.T, file, line string) {
	t.Helper()
	_, want, _ := ran(t, strings.Fields(line)...)
	if got := strings.TrimPrefix(string(contentOf(t, file)), csvout.Mark); got != want {
		t.Errorf("%s has %d bytes, and differs from the %d of `%s`", file, len(got), len(want), line)
	}
	if left := append(matching(t, ".*.parts"), matching(t, ".temp*")...); left != nil {
		t.Errorf("%q are left", left)
	}
}

// rationedS3 has the folder many, and refuses downloads when the ration is used up.
type rationedS3 struct {
	*s3test.Server
	ration, downloads atomic.Int64
}

const s3Images, s3Ration = 150, 100

func (s *rationedS3) allow(n int64) {
	s.downloads.Store(0)
	s.ration.Store(n)
}

// stop lets a command fail after some images. The next one may download all.
func (s *rationedS3) stop(t *testing.T, line string, texts ...string) {
	t.Helper()
	s.allow(s3Ration)
	says(t, 2, line, append(texts, "repeating the command continues")...)
	s.allow(1 << 30)
}

func TestPredictingFromS3(t *testing.T) {
	skip.Long(t)
	inTree(t)
	linkMany(t, s3Images)
	s := &rationedS3{Server: s3test.Start(t)}
	s.PutFolder("many", "many")
	s.PutGzipped("many/00001.png", contentOf(t, "many/00001.png"))
	s.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		refused := strings.HasSuffix(r.URL.Path, ".png") && s.downloads.Add(1) > s.ration.Load()
		if refused {
			s3test.Refuse(w, r, http.StatusForbidden, "AccessDenied")
		}
		return refused
	})
	t.Run("predict", s.testPredict)
	t.Run("embed", s.testEmbed)
	t.Run("sort", s.testSort)
	t.Run("changes", s.testChanges)
	says(t, 2, "model predict run s3://sets/nothing -o none.csv", "no object at or below s3://sets/nothing")
	says(t, 2, "model predict run s3://other/many -o none.csv", `no bucket "other"`)
	if left := matching(t, "*none*"); left != nil {
		t.Errorf("%q are left", left)
	}
}

// testSort stops while it predicts, and so has kept parts but no copies yet.
func (s *rationedS3) testSort(t *testing.T) {
	line := "model predict run s3://sets/many --sort-into sorted -o sorted.csv"
	s.stop(t, line)
	says(t, 2, line, "reused the results of", "sorted: copied 150 images")
	copies := matching(t, "sorted/*/00002.png")
	if len(copies) != 1 || !bytes.Equal(contentOf(t, copies[0]), contentOf(t, "many/00002.png")) {
		t.Errorf("the copies of an image are %q", copies)
	}
	says(t, 2, "model predict run s3://sets/many --sort-into sorted", "copied 0 images, and already had 150")
}

func (s *rationedS3) testPredict(t *testing.T) {
	for _, format := range []string{"csv", "json", "jsonl"} {
		line := "model predict run s3://sets/many --top 2 -o "
		s.stop(t, line+"all."+format)
		says(t, 2, line+"all."+format, "continuing with", "reused the results of", "150 images, and 1 unreadable file", "00007-broken.png: this is a text file")
		if n := s.downloads.Load(); n >= s3Images-s3Ration/3 {
			t.Errorf("%s: %d downloads after the first %d", format, n, s3Ration)
		}
		sameAsStdout(t, "all."+format, line+format)
	}
	_, local, _ := ran(t, strings.Fields("model predict run many --top 2 -o jsonl")...)
	if strings.ReplaceAll(string(contentOf(t, "all.jsonl")), "s3://sets/", "") != local {
		t.Error("the objects have other results than their files")
	}
}

func (s *rationedS3) testEmbed(t *testing.T) {
	line := "model embed run s3://sets/many -o f.npy"
	s.stop(t, line)
	says(t, 2, line, "reused the results of", "151×72 features")
	says(t, 2, "model embed run many -o local.npy")
	list := bytes.ReplaceAll(contentOf(t, "f.files.csv"), []byte("s3://sets/"), nil)
	if !bytes.Equal(contentOf(t, "f.npy"), contentOf(t, "local.npy")) || !bytes.Equal(list, contentOf(t, "local.files.csv")) {
		t.Error("the files differ")
	}
}

func (s *rationedS3) testChanges(t *testing.T) {
	must(t, os.WriteFile("names.txt", []byte("a\nb\nc\n"), 0o600))
	trained(t, strings.Fields("train --job job.yaml --data set --out other --seed 2"+quickly)...)
	const images = " s3://sets/many -o "
	for _, other := range []string{"other", "run --invert", "run --top 2", "run --class-names names.txt"} {
		s.stop(t, "model predict run"+images+"a.csv")
		says(t, 2, "model predict "+other+images+"a.csv", "another model, other settings")
		sameAsStdout(t, "a.csv", "model predict "+other+images+"csv")
	}
	s.stop(t, "model predict run --threads 1"+images+"a.csv")
	s.Put("many/00003.png", contentOf(t, "many/00005.png"))
	says(t, 2, "model predict run --threads 2"+images+"a.csv", "continuing with")
	sameAsStdout(t, "a.csv", "model predict run"+images+"csv")
}

// launch starts the program with more variables.
func launch(t *testing.T, variables, line string) *task {
	c := exec.Command("coordinator", strings.Fields(line)...)
	c.Env = append(os.Environ(), strings.Fields(variables+" CONVOY_USER_CACHE=cache")...)
	return startTask(t, c)
}

// awaitParts returns when some parts are finished, or the output exists.
func awaitParts(t *testing.T, output string, n int) {
	for len(matching(t, "."+output+".parts/*/*.part")) < n && matching(t, output) == nil {
		if !sleep.For(t.Context(), time.Millisecond) {
			t.Fatal(context.Cause(t.Context()))
		}
	}
}

func codeOf(k *task) int {
	k.wait()
	if exit, is := errors.AsType[*exec.ExitError](k.err); is {
		return exit.ExitCode()
	}
	return 0
}

func TestPredictingThroughKills(t *testing.T) {
	skip.Long(t)
	inTree(t)
	linkMany(t, 12000)
	for seed, format := range []string{"csv", "json", "jsonl"} {
		random, output, parts := rand.New(rand.NewPCG(uint64(seed), 0)), "all."+format, 0
		line := "model predict run many set tree --all-scores -o "
		for range 5 {
			k := launch(t, "", line+output)
			parts += 1 + random.IntN(4)
			awaitParts(t, output, parts)
			_ = k.process.Signal([]os.Signal{syscall.SIGKILL, syscall.SIGTERM}[random.IntN(2)]) // it may have ended
			k.wait()
			if kept := matching(t, "."+output+".parts/*/*.part"); kept != nil {
				must(t, os.Truncate(kept[random.IntN(len(kept))], random.Int64N(9000)))
			}
		}
		for _, k := range []*task{launch(t, "", line+output), launch(t, "", line+output)} { // two copies at once
			if code := codeOf(k); code != 2 || !strings.Contains(k.text(), "12039 images, and 2 unreadable files") {
				t.Errorf("exit code %d:\n%s", code, k.text())
			}
		}
		sameAsStdout(t, output, line+format)
	}
}

// vanishAt moves a folder away when a command writes a text.
type vanishAt struct {
	written      bytes.Buffer
	t            *testing.T
	text, folder string
}

func (v *vanishAt) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(v.text)) {
		if err := os.Rename(v.folder, "away"); err != nil {
			v.t.Error(err)
		}
	}
	return v.written.Write(p)
}

func TestVanishingImagesAndAnotherSpelling(t *testing.T) {
	skip.Long(t)
	inTree(t)
	linkMany(t, 1100)
	must(t, errors.Join(os.Symlink("gone", "many/link"), os.Rename("tree", "many/tree"), os.Symlink("many", `=a,"ü`)))
	for _, line := range []string{"predict run --top 2 -o a.csv", "predict run -o a.json", "predict run --sort-into sorted -o a.jsonl", "embed run -o a.npy"} {
		outputs := func() (all string) {
			for _, name := range matching(t, "a.*") {
				all += string(contentOf(t, name))
			}
			return all
		}
		respelled := "model " + line + ` ./=a,"ü/`
		says(t, 2, respelled, "2 unreadable files")
		whole, stderr := outputs(), &vanishAt{t: t, text: "many/link leads nowhere", folder: "many/tree"}
		code := cli.Exit("coordinator", stderr, run(t.Context(), strings.Fields("model "+line+" many"), io.Discard, stderr))
		if code != 2 || !strings.Contains(stderr.written.String(), "4 files, the first in many/tree, vanished") || outputs() != whole {
			t.Errorf("%s exits with %d, and must leave the output:\n%s", line, code, &stderr.written)
		}
		must(t, os.Rename("away", "many/tree"))
		if says(t, 2, respelled, "reused the results of"); outputs() != whole {
			t.Errorf("%s writes other bytes from the parts", line)
		}
	}
}

// allSay waits for tasks, and wants their highest exit code, and each text exactly once.
func allSay(t *testing.T, tasks []*task, wantCode int, texts ...string) {
	t.Helper()
	code, output := 0, ""
	for _, k := range tasks {
		code = max(code, codeOf(k))
		output += k.text()
	}
	for _, text := range texts {
		if code != wantCode || strings.Count(output, text) != 1 {
			t.Errorf("exit code %d, want %d and %q once:\n%s", code, wantCode, text, output)
		}
	}
}

func TestDistributedPrediction(t *testing.T) {
	skip.Long(t)
	inTree(t)
	linkMany(t, 6000)
	must(t, os.Symlink("gone", "many/link"))
	const line, summary, broken = "model predict run many --distributed -o ", "6000 images, and 1 unreadable file", "this is a text file"
	srun := func(job, n int, line string) (tasks []*task) {
		for i := range n {
			tasks = append(tasks, launch(t, slurmVariables(job, i, n), line))
		}
		return tasks
	}
	tasks := srun(1, 3, line+"slurm.csv")
	awaitParts(t, "slurm.csv", 1)
	_ = tasks[0].process.Kill() // it may have ended
	allSay(t, tasks, 2, summary, broken, "leads nowhere")
	sameAsStdout(t, "slurm.csv", "model predict run many -o csv")
	allSay(t, srun(2, 2, line+"slurm.csv"), 2, summary, broken, "already has the results")
	allSay(t, srun(3, 3, line+"csv"), 2, "needs -o with a regular file")
	allSay(t, srun(4, 3, "model embed run --distributed"), 2, "and the images")
	allSay(t, srun(5, 3, "model embed run absent --distributed -o none.npy"), 2, "image absent")

	tasks = nil
	for _, index := range []int{1, 0, 2} { // an Indexed Job with a parallelism of 1
		tasks = append(tasks, launch(t, fmt.Sprintf("JOB_COMPLETION_INDEX=%d CONVOY_TASKS=3 CONVOY_ALLOCATION=uid", index), line+"pods.jsonl"))
		if code := codeOf(tasks[len(tasks)-1]); (code == 0) == (index == 1) {
			t.Errorf("pod %d exits with %d", index, code)
		}
	}
	allSay(t, tasks, 2, summary, broken)
	sameAsStdout(t, "pods.jsonl", "model predict run many -o jsonl")
}
