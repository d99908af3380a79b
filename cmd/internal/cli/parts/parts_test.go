//go:build long

package parts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/search"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
	"convoy/internal/test/skip"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// An album is a folder of files, and an output that has the name and the content of each.
type album struct {
	t                 *testing.T
	home, dir, output string
}

const photos, photosInPart = 120, 8

func newAlbum(t *testing.T) *album {
	a := &album{t: t, home: t.TempDir(), output: filepath.Join("out", "rows")}
	t.Chdir(a.home)
	must(t, os.Mkdir("out", 0o700))
	return a.copy("photos", "old")
}

// at returns an album with the same output, and another folder.
func (a album) at(dir string) *album {
	a.dir = dir
	return &a
}

// copy fills another folder.
func (a *album) copy(dir, content string) *album {
	other := a.at(dir)
	must(a.t, os.Mkdir(dir, 0o700))
	for i := range photos {
		other.put(fmt.Sprintf("%03d", i), content)
	}
	return other
}

func (a *album) path(name string) string { return filepath.Join(a.dir, name+".png") }

// put replaces a file, and keeps its modification time.
func (a *album) put(name, content string) {
	at := time.Unix(1e9, 0)
	must(a.t, errors.Join(os.WriteFile("new", []byte(content), 0o600), os.Chtimes("new", at, at), os.Rename("new", a.path(name))))
}

// check wants the right output, and besides it only the named files.
func (a *album) check(others ...string) {
	a.t.Helper()
	var want strings.Builder
	paths, err := filepath.Glob(a.path("*"))
	must(a.t, err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		must(a.t, err)
		fmt.Fprintf(&want, "%s %s\n", path, content)
	}
	if got, err := os.ReadFile(a.output); string(got) != want.String() {
		a.t.Errorf("the output has %v\n%s\nwant\n%s", err, got, &want)
	}
	if left, _ := fs.Glob(os.DirFS("out"), "*"); !slices.Equal(left, append(others, "rows")) {
		a.t.Errorf("the output's folder has %q", left)
	}
}

// kept returns the files with results.
func (a *album) kept() []string {
	paths, err := filepath.Glob(filepath.Join("out", ".rows.parts", "*", strings.Repeat("?", 32)+".*"))
	must(a.t, err)
	return paths
}

// A process runs the album's job.
type process struct {
	*album
	task      launcher.Task
	settings  string
	stopAfter int           // results, if it is not 0
	perImage  time.Duration // of computing
	perFile   time.Duration // of listing
	delay     time.Duration // of its start
	beforeRow func(row int) // of the output
	retry     string        // the file with a passing failure
	walk      func() error  // is called before each walk, and may end it

	computed int
	notes    []string
	Outcome
	err error
}

func (a *album) task(allocation string, number, tasks int) *process {
	return &process{album: a, task: launcher.Task{Allocation: allocation, Number: number, Tasks: tasks}, perImage: 10 * time.Millisecond}
}

func (p *process) run() *process {
	time.Sleep(p.delay)
	ctx, cancel := context.WithCancel(p.t.Context())
	defer cancel()
	in, err := data.Search{}.Open(ctx, []string{p.dir})
	must(p.t, err)
	p.Outcome, p.err = Run(ctx, Job{
		Outputs: []string{p.output}, Settings: p.settings, Cost: Cost{MACs: partMACs / photosInPart}, Task: p.task,
		Fingerprint: func(ctx context.Context, progress func()) (search.Fingerprint, error) {
			f, _, err := in.Fingerprint(ctx, func() {
				time.Sleep(p.perFile)
				progress()
			})
			return f, err
		},
		Walk: func(ctx context.Context) iter.Seq2[search.Image, error] {
			return func(yield func(search.Image, error) bool) {
				if p.walk != nil {
					if err := p.walk(); err != nil {
						yield(search.Image{}, err)
						return
					}
				}
				in.Images(ctx, func(string) {})(func(m search.Image) bool { return yield(m, nil) })
			}
		},
		Compute: func(ctx context.Context, images iter.Seq[search.Image]) iter.Seq2[Result, error] {
			return func(yield func(Result, error) bool) {
				for m := range images {
					if p.stopAfter > 0 && p.computed == p.stopAfter {
						cancel()
					}
					if ctx.Err() != nil || p.perImage > 0 && !sleep.For(ctx, p.perImage) {
						return
					}
					p.computed++
					content, _ := os.ReadFile(m.Path) // a folder that is missing has a row too
					if !yield(Result{fmt.Appendf(nil, "%s %s\n", m.Key(), content), digest.Bytes(content), m.Name == p.retry}, nil) {
						return
					}
				}
			}
		},
		Join: p.join, Note: func(text string) { p.notes = append(p.notes, text) }, Progress: func(int) {},
	})
	return p
}

func (p *process) join(stage string, results iter.Seq2[Kept, error]) (s Summary, _ error) {
	var rows bytes.Buffer
	for row, err := range results {
		if err != nil {
			return s, err
		}
		if p.beforeRow != nil {
			p.beforeRow(s.Read)
		}
		if bytes.HasSuffix(row.Data, []byte(" \n")) {
			return Summary{Unread: 1, Failure: "no images"}, nil
		}
		rows.WriteString(row.Prefix)
		rows.Write(row.Data)
		s.Read++
	}
	staged := filepath.Join(stage, "rows")
	if err := os.WriteFile(staged, rows.Bytes(), 0o600); err != nil {
		return s, err
	}
	return s, os.Rename(staged, p.output)
}

// interrupt computes some results, and returns the message.
func (a *album) interrupt(after int) string {
	a.t.Helper()
	p := (&process{album: a, stopAfter: after}).run()
	if _, err := os.Stat(a.output); !errors.Is(p.err, failure.ErrInterrupted) || err == nil {
		a.t.Fatalf("the interruption gives %v, and the output %v", p.err, err)
	}
	return p.err.Error()
}

// finish wants a process to write the output, and returns how many results it has computed.
func (p *process) finish(others ...string) int {
	p.t.Helper()
	must(p.t, p.run().err)
	p.check(others...)
	return p.computed
}

func TestContinuing(t *testing.T) {
	const before = 101
	for name, c := range map[string]struct {
		change      func(a *album)
		least, most int // further results to compute
	}{
		"nothing":                  {func(*album) {}, 0, 0},
		"a copy":                   {func(a *album) { a.put("050", "old") }, 0, 0},
		"same size and time":       {func(a *album) { a.put("050", "new"); a.put("100", "new") }, 2, 2},
		"another size":             {func(a *album) { a.put("050", "longer") }, 1, 4 * photosInPart},
		"a file before all others": {func(a *album) { a.put("+", "new") }, 1, 4 * photosInPart},
		"a removed file":           {func(a *album) { must(a.t, os.Remove(a.path("003"))) }, 0, 4 * photosInPart},
		"another spelling":         {func(a *album) { a.dir = filepath.Join("..", filepath.Base(a.home), "photos") }, 0, 0},
		"another folder with the same names and sizes": {func(a *album) { *a = *a.copy("other", "new") }, before, before},
		"a mistyped folder": {func(a *album) {
			if p := (&process{album: a.at("fotos")}).run(); p.err != nil || p.Read > 0 {
				a.t.Error(p.Outcome, p.err)
			}
		}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlbum(t)
			if got, want := a.interrupt(before), "the results of 101 images are kept in "+filepath.Join("out", ".rows.parts"); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			c.change(a)
			p := &process{album: a}
			if n := p.finish() - (photos - before); n < c.least || n > c.most || p.Reused+p.computed != p.Read || !strings.Contains(fmt.Sprint(p.notes), "continuing") {
				t.Errorf("%d further results, want %d to %d; %+v, %q", n, c.least, c.most, p.Outcome, p.notes)
			}
		})
	}
}

// A kill leaves only what is in the files, so a slow model's results must not wait for the end of their part.
func TestSlowResultsReachTheDisk(t *testing.T) {
	a := newAlbum(t)
	synctest.Test(t, func(t *testing.T) {
		a.t = t
		var running sync.WaitGroup
		running.Go(func() { (&process{album: a, perImage: time.Minute, stopAfter: 3}).run() })
		defer running.Wait()
		time.Sleep(2*time.Minute + time.Second)
		if content, err := os.ReadFile(a.kept()[0]); !bytes.Contains(content, []byte("001.png")) {
			t.Errorf("the file has %q, %v", content, err)
		}
	})
}

func TestOtherSettings(t *testing.T) {
	a := newAlbum(t)
	a.interrupt(50)
	other := (&process{album: a, settings: "other", stopAfter: 70}).run()
	if other.computed != 70 || !strings.Contains(fmt.Sprint(other.notes), "another model") {
		t.Errorf("%d results, and %q", other.computed, other.notes)
	}
	if n := (&process{album: a}).finish(); n != photos-50 {
		t.Errorf("%d results with the first settings", n)
	}
}

func TestPassingFailureIsTriedAgain(t *testing.T) {
	a := newAlbum(t)
	(&process{album: a, stopAfter: 50, retry: a.path("007")}).run()
	if n := (&process{album: a}).finish(); n != photos-50+1 {
		t.Errorf("%d results", n)
	}
}

// TestRandomCrashes damages the files as a power cut may, and worse, while the images change.
func TestRandomCrashes(t *testing.T) {
	a := newAlbum(t)
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 0))
		for range 4 {
			(&process{album: a, stopAfter: 1 + random.IntN(28)}).run()
			a.put(fmt.Sprintf("%03d", random.IntN(2*photos)), fmt.Sprint(random.IntN(2000)))
			kept := a.kept()
			path, other := kept[random.IntN(len(kept))], kept[random.IntN(len(kept))]
			content, err := os.ReadFile(path)
			must(t, err)
			switch at := random.IntN(len(content) + 1); random.IntN(4) {
			case 0:
				content = content[:at]
			case 1:
				clear(content[at:])
			case 2:
				content = slices.Insert(content, at, '\r')
			default:
				content, err = os.ReadFile(other)
			}
			must(t, errors.Join(err, os.WriteFile(path, content, 0o600)))
		}
		p := &process{album: a}
		if p.finish(); p.Reused == 0 || t.Failed() {
			t.Fatalf("seed %d: %+v", seed, p.Outcome)
		}
	}
}

func TestPartsVanishOrBreakWhileJoining(t *testing.T) {
	for name, harm := range map[string]func(a *album){
		"another copy ends": func(a *album) { (&process{album: a}).finish() },
		"torn": func(a *album) {
			for _, path := range a.kept() {
				must(a.t, os.Truncate(path, 100))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlbum(t)
			once := sync.OnceFunc(func() { harm(a) })
			(&process{album: a, beforeRow: func(int) { once() }}).finish()
		})
	}
}

// The folders have the same names and sizes, so their parts have the same ids.
func TestTwoCommandsWithOneOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlbum(t)
		other := &process{album: a.copy("other", "new"), delay: 30 * time.Second, stopAfter: 100}
		var running sync.WaitGroup
		running.Go(func() { other.run() })
		defer running.Wait()
		if n := (&process{album: a, perImage: 700 * time.Millisecond}).finish(); n != photos {
			t.Errorf("%d results are computed", n)
		}
	})
}

func TestDiskThatAlwaysDamages(t *testing.T) {
	a := newAlbum(t)
	p := &process{album: a, beforeRow: func(row int) {
		for _, path := range a.kept() {
			must(t, os.Truncate(path, 100))
		}
	}}
	if err := p.run().err; !errors.Is(err, errDamaged) {
		t.Error(err)
	}
}

func TestFolderIsAFile(t *testing.T) {
	a := newAlbum(t)
	name := filepath.Join("out", ".rows.parts")
	must(t, os.WriteFile(name, nil, 0o600))
	err := (&process{album: a}).run().err
	if _, errFile := os.Stat(name); !errors.Is(err, failure.ErrUsage) || !strings.Contains(err.Error(), name) || errFile != nil {
		t.Error(err, errFile)
	}
}

// together runs tasks. Of those that succeed, exactly one must have joined the parts. It returns the sum of
// their results, and the time until the last has ended.
func together(t *testing.T, tasks ...*process) (computed int, took time.Duration) {
	t.Helper()
	var running sync.WaitGroup
	begun, authors := time.Now(), 0
	for _, p := range tasks {
		running.Go(func() { p.run() })
	}
	running.Wait()
	for _, p := range tasks {
		if computed += p.computed; p.stopAfter == 0 {
			must(t, p.err)
		}
		if p.err == nil && p.By == ThisTask {
			authors++
		}
	}
	if tasks[0].check(".rows.done"); authors != 1 {
		t.Errorf("%d tasks have joined the parts", authors)
	}
	return computed, time.Since(begun)
}

func TestTasks(t *testing.T) {
	const alone = photos * 10 * time.Millisecond
	for name, c := range map[string]struct {
		prepare func(tasks []*process)
		twice   int // results at most
		within  time.Duration
	}{
		"equal":       {func([]*process) {}, 0, alone/2 + pollEvery},
		"one is lost": {func(tasks []*process) { tasks[0].stopAfter = 3 }, 0, alone + leastPatience + 2*pollEvery},
		"one is slow": {func(tasks []*process) { tasks[0].perImage = time.Hour }, 0, alone + leastPatience + 2*pollEvery},
		"the taker is lost too": {func(tasks []*process) {
			tasks[0].perImage, tasks[1].stopAfter = time.Hour, 30
		}, 0, alone + 2*leastPatience + 2*pollEvery},
		"joining takes long": {func(tasks []*process) {
			for _, p := range tasks {
				p.beforeRow = func(int) { time.Sleep(time.Second / 2) }
			}
		}, 0, photos*time.Second/2 + alone + pollEvery},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlbum(t)
			synctest.Test(t, func(t *testing.T) {
				a.t = t
				tasks := []*process{a.task("a", 0, 3), a.task("a", 1, 3), a.task("a", 2, 3)}
				c.prepare(tasks)
				if computed, took := together(t, tasks...); computed > photos+c.twice || took > c.within {
					t.Errorf("%d results in %v, want at most %d in %v", computed, took, photos+c.twice, c.within)
				}
			})
		})
	}
}

// A task that is stopped while it joins the parts gives no sign of life, and loses its stage.
func TestJoiningTaskStalls(t *testing.T) {
	a := newAlbum(t)
	synctest.Test(t, func(t *testing.T) {
		a.t = t
		stalled := &run{folder: folderOf(a.output, ""), allocation: digest.Bytes([]byte("a"))}
		stage := stalled.joinClaim(1) + stageEnding
		must(t, errors.Join(stalled.folder.create(), os.WriteFile(stalled.joinClaim(1), nil, 0o600), os.Mkdir(stage, 0o700)))
		tasks := []*process{a.task("a", 1, 3), a.task("a", 2, 3)}
		for _, p := range tasks {
			p.beforeRow = func(int) {
				if _, err := os.Stat(stage); err == nil {
					t.Error("the stalled task could still finish")
				}
			}
		}
		if _, took := together(t, tasks...); took < joinPatience || took > 2*joinPatience {
			t.Errorf("they take over after %v", took)
		}
	})
}

func TestLateTasksAndLaterAllocations(t *testing.T) {
	a := newAlbum(t)
	synctest.Test(t, func(t *testing.T) {
		a.t = t
		for number := range 3 {
			p := a.task("first", number, 3)
			p.stopAfter = 10
			p.run()
		}
		if computed, took := together(t, a.task("second", 0, 2), a.task("second", 1, 2)); computed != photos-30 || took >= leastPatience {
			t.Errorf("the second allocation computes %d results in %v", computed, took)
		}
		for i, c := range []struct {
			change     func()
			allocation string
			by         Author
		}{
			{func() {}, "second", AnotherTask},
			{func() {}, "third", AnEarlierRun},
			{func() { a.put("001", "new") }, "fourth", ThisTask},
			{func() { a.put("001", "two") }, "fourth", ThisTask},
			{func() { a.put("002", "longer") }, "fourth", ThisTask},
			{func() { must(t, os.Remove(a.output)) }, "fourth", ThisTask},
		} {
			c.change()
			p := a.task(c.allocation, 1, 2)
			if n := p.finish(".rows.done"); p.By != c.by || (n > 0) != (c.by == ThisTask) || p.Read != photos {
				t.Errorf("case %d: %d results, and %+v", i, n, p.Outcome)
			}
		}
		(&process{album: a}).finish()
	})
}

// If no image can be read, the parts' folder stays only for earlier results. No task's own may keep it there.
func TestTasksWithoutOutputLeaveNoParts(t *testing.T) {
	for name, run := range map[string]func(a *album){
		"a task begins while another ends": func(a *album) {
			a.dir = "absent"
			late := a.task("a", 1, 3)
			late.walk = func() error { // it has found no receipt, and creates the folder again
				return errors.Join(a.task("a", 0, 3).run().err, folderOf(a.output, "").create())
			}
			must(a.t, late.run().err)
		},
		"a task is lost within a part": func(a *album) {
			for i := range photos {
				a.put(fmt.Sprintf("%03d", i), "")
			}
			lost := a.task("a", 1, 2)
			lost.stopAfter = 1
			lost.run()
			must(a.t, a.task("a", 0, 2).run().err)
		},
		"the walk fails": func(a *album) {
			p := a.task("a", 0, 2)
			p.walk = func() error { return fs.ErrPermission }
			if err := p.run().err; !errors.Is(err, fs.ErrPermission) {
				a.t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlbum(t)
			synctest.Test(t, func(t *testing.T) {
				a.t = t
				run(a)
			})
			if left, _ := fs.Glob(os.DirFS("out"), "*.parts"); left != nil {
				t.Errorf("%q are left, with %q", left, a.kept())
			}
		})
	}
}

// differ runs tasks at the same time, and wants each to name tasks 0 and 1 as different.
func differ(t *testing.T, tasks ...*process) {
	t.Helper()
	var running sync.WaitGroup
	for _, p := range tasks {
		running.Go(func() {
			err := p.run().err
			if text := fmt.Sprint(err); !errors.Is(err, errDiffer) || !strings.Contains(text, "task 0 on") || !strings.Contains(text, "task 1 on") {
				t.Errorf("%v ends with %v", p.task, err)
			}
		})
	}
	running.Wait()
}

func TestTasksWithDifferentImages(t *testing.T) {
	for name, change := range map[string]func(b *album){
		"more, but not all": func(b *album) { b.put("120", "old"); must(b.t, os.Rename(b.path("050"), b.path("050a"))) },
		"renamed":           func(b *album) { must(b.t, os.Rename(b.path("050"), b.path("050a"))) },
		"other content":     func(b *album) { b.put("050", "new") },
	} {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name == "more, but not all" || name == "other content")
			synctest.Test(t, func(t *testing.T) {
				a := newAlbum(t)
				b := a.copy("copy", "old")
				change(b)
				a.interrupt(50)
				differ(t, a.task("a", 0, 2), b.task("a", 1, 2))
				differ(t, b.task("a", 1, 2)) // a restarted pod

				mended := a.task("a", 1, 2)
				mended.delay = time.Second
				if n, _ := together(t, a.task("a", 0, 2), mended); n != photos-50 {
					t.Errorf("%d results are computed", n)
				}
				for _, allocation := range []string{"a", "later"} {
					a.task(allocation, 0, 2).finish(".rows.done")
					if err := b.task(allocation, 2, 3).run().err; !errors.Is(err, errDiffer) {
						t.Errorf("a late task of allocation %q ends with %v", allocation, err)
					}
					a.check(".rows.done", ".rows.parts")
				}
			})
		})
	}
}

// withModel returns a task of two with a model of its own. Under "mpirun", the allocation's name repeats.
func (a *album) withModel(model, allocation string, number int) *process {
	p := a.task(allocation, number, 2)
	p.settings, p.task.NameRepeats = "release 1\nweights "+model+"\n", allocation == "mpirun"
	return p
}

// inBubble runs a test with a fake clock.
func inBubble(t *testing.T, name string, test func(t *testing.T, a *album)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newAlbum(t)) }) })
}

func TestTasksWithDifferentSettings(t *testing.T) {
	refused := func(t *testing.T, tasks ...*process) {
		t.Helper()
		for _, p := range tasks {
			p.beforeRow = func(int) { t.Errorf("%v writes the output", p.task) }
		}
		differ(t, tasks...)
		for _, p := range tasks {
			if text := fmt.Sprint(p.err); !errors.Is(p.err, failure.ErrUsage) || !strings.Contains(text, `has "weights b": give all tasks the same model`) {
				t.Errorf("%v ends with %s", p.task, text)
			}
		}
	}
	inBubble(t, "they start together, and are corrected", func(t *testing.T, a *album) {
		refused(t, a.withModel("a", "mpirun", 0), a.withModel("b", "mpirun", 1))
		corrected := a.withModel("a", "mpirun", 1)
		corrected.delay = time.Second
		together(t, a.withModel("a", "mpirun", 0), corrected)
	})
	inBubble(t, "one starts during the work", func(t *testing.T, a *album) {
		first, late := a.withModel("a", "x", 0), a.withModel("b", "x", 1)
		first.perImage, late.delay = time.Second, time.Minute
		refused(t, first, late)
	})
	inBubble(t, "one starts after the output is whole", func(t *testing.T, a *album) {
		for _, allocation := range []string{"x", "which finds it whole"} {
			a.withModel("a", allocation, 0).finish(".rows.done")
			refused(t, a.withModel("b", allocation, 1))
			must(t, os.RemoveAll(folderOf(a.output, "").top()))
		}
	})
	inBubble(t, "one finds its output whole while the other replaces it", func(t *testing.T, a *album) {
		a.withModel("a", "earlier", 0).finish(".rows.done")
		replacing, late := a.withModel("b", "x", 1), a.withModel("a", "x", 0)
		replacing.beforeRow, late.delay = func(int) { time.Sleep(time.Second) }, time.Minute
		var running sync.WaitGroup
		running.Go(func() { refused(t, late) })
		must(t, replacing.run().err)
		running.Wait()
	})
	inBubble(t, "a later start has another model", func(t *testing.T, a *album) {
		for _, start := range [][2]string{{"a", "x"}, {"b", "y"}, {"a", "mpirun"}, {"b", "mpirun"}} {
			first, second := a.withModel(start[0], start[1], 0), a.withModel(start[0], start[1], 1)
			second.delay = time.Second
			if computed, _ := together(t, first, second); computed != photos {
				t.Errorf("%q computes %d results", start, computed)
			}
		}
	})
}

// mpirun's allocations have the same name, so a receipt may be from an earlier start of the same task.
func TestNodeLosesImagesBetweenTwoStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlbum(t)
		task := func(images *album, number int) *process {
			p := images.task("mpirun", number, 2)
			p.task.NameRepeats = true
			return p
		}
		task(a, 1).finish(".rows.done")
		task(a, 0).finish(".rows.done")
		differ(t, task(a.at("absent"), 1))
	})
}

// unequalTasks returns two tasks, of which the first has a copy without the last image.
func (a *album) unequalTasks() (short, whole *process) {
	b := a.copy("copy", "old")
	must(a.t, os.Remove(b.path("119")))
	return b.task("a", 0, 2), a.task("a", 1, 2)
}

func TestTaskWithFewerImagesLeavesTheOutputToAnother(t *testing.T) {
	for name, slow := range map[string]func(short, whole *process){
		"it has none":                  func(short, _ *process) { short.dir = "absent" },
		"it starts last":               func(short, _ *process) { short.delay = time.Minute },
		"the other starts later":       func(_, whole *process) { whole.delay = leastPatience - time.Second },
		"the other lists slowly":       func(_, whole *process) { whole.perFile = 2 * joinPatience / photos },
		"the other starts in the work": func(short, whole *process) { short.perImage, whole.delay = time.Second, time.Minute },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAlbum(t)
				short, whole := a.unequalTasks()
				slow(short, whole)
				short.beforeRow = func(int) { t.Error("it joins the parts") }
				var running sync.WaitGroup
				running.Go(func() { differ(t, short) })
				whole.run()
				running.Wait()
				must(t, errors.Join(whole.err, os.RemoveAll(folderOf(a.output, "").top())))
				a.check(".rows.done")
			})
		})
	}
}

func TestLateTaskCompletesAShortOutput(t *testing.T) {
	for name, delay := range map[string]time.Duration{"while it is written": time.Minute, "afterwards": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAlbum(t)
				short, whole := a.unequalTasks()
				short.beforeRow = func(int) { time.Sleep(time.Second) }
				whole.delay = delay
				var running sync.WaitGroup
				running.Go(func() { short.run() })
				whole.finish(".rows.done")
				running.Wait()
				if !strings.Contains(fmt.Sprint(short.notes), "only 1 of 2 tasks") || !strings.Contains(fmt.Sprint(whole.notes), "has 119 files") {
					t.Errorf("the notes are %q and %q", short.notes, whole.notes)
				}
			})
		})
	}
}

func TestFolderGrowsBetweenListings(t *testing.T) {
	for name, delay := range map[string]time.Duration{"before the work": time.Second, "in the work": leastPatience + time.Second/2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAlbum(t)
				late := a.task("a", 1, 2)
				late.delay = delay
				late.walk = func() error { time.Sleep(time.Minute); return nil } // so the first task joins
				time.AfterFunc(delay-time.Millisecond, func() { a.put("+", "new") })
				together(t, a.task("a", 0, 2), late)
			})
		})
	}
}

func TestEqualFoldersHaveDifferentParts(t *testing.T) {
	walk := func(yield func(search.Image, error) bool) {
		_ = yield(search.Image{Name: "a/1.png", Prefix: "a/"}, nil) && yield(search.Image{Name: "b/1.png", Prefix: "b/"}, nil)
	}
	ids := map[id]bool{}
	for p, err := range (Cost{MACs: 2 * partMACs}).cut(walk) {
		must(t, err)
		ids[p.id] = true
	}
	if len(ids) != 2 {
		t.Errorf("two parts have %d ids", len(ids))
	}
}
