//go:build long

package projects

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

var (
	firstSeed = flag.Int("projects.first", 1, "the first seed")
	seedCount = flag.Int("projects.seeds", 0, "how many seeds to run, -parallel at a time (default: three)")
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := testenv.RemovePrograms(); err != nil {
		fmt.Println(err)
	}
	os.Exit(code)
}

// A project is a user's working directory.
type project struct {
	t             *testing.T
	random        *rand.Rand
	dir, programs string
	pythonPackage string
	layout        layout
	classes       []string
	patients      int
	set, fresh    *folder // fresh never trains
	models        []*model
	followed      map[string]bool // advised commands, without the names of runs
	tally         *tally
}

func (p *project) must(err error) {
	if p.t.Helper(); err != nil {
		p.t.Fatal(err)
	}
}

func pick[T any](p *project, from []T) T { return from[p.random.IntN(len(from))] }

func (p *project) last() *model { return p.models[len(p.models)-1] }

// changes are what happens to the photos between two trainings.
var changes = []func(*project){
	func(p *project) { p.correct(p.set) },
	func(p *project) { p.correct(p.set); p.correct(p.fresh) },
	func(p *project) { p.add(p.set, pick(p, p.classes), 4, false) },
	func(p *project) { p.add(p.set, pick(p, p.classes), 1, false) },
	func(p *project) { p.sortIn(p.last()) },
	func(p *project) { // the user forgets their rows
		p.add(p.set, pick(p, p.classes), 2, p.layout.table)
	},
	func(p *project) {
		for _, class := range p.classes {
			p.add(p.set, class, 3, false)
		}
	},
	func(p *project) {
		if n := len(p.classes); n < len(classNames) {
			p.classes = classNames[:n+1]
			p.add(p.set, classNames[n], 6, false)
			p.add(p.fresh, classNames[n], 3, false)
		}
	},
}

// flip is a setting that updates must keep. Mirroring does not move the bar of a photo.
const flip = "--set augment.flip=true"

// trainings are the ways to a next model.
var trainings = []func(*project){
	func(p *project) { p.train(training{flags: flip}) },
	func(p *project) { p.train(training{flags: "--folds 2"}) },
	func(p *project) { p.train(training{weights: p.last()}) },
	func(p *project) {
		if teacher := p.last(); slices.Equal(teacher.classes, p.classes) {
			p.train(training{teacher: teacher})
		} else {
			p.train(training{teacher: p.train(training{flags: "--folds 3"})})
		}
	},
}

const months = 3

func (p *project) live() {
	for _, class := range p.classes {
		p.add(p.set, class, 7, false)
		p.add(p.fresh, class, 3, false)
	}
	pick(p, trainings[:2])(p)
	for range months {
		old := p.last()
		pick(p, changes)(p)
		p.lookBack(old)
		pick(p, trainings)(p)
		p.compare(old, p.last(), pick(p, []*folder{p.set, p.fresh}))
		p.evaluate(pick(p, p.models), p.fresh)
	}
}

// lookBack uses a model after a change. If only corrections have changed, the folder is still its set.
func (p *project) lookBack(m *model) {
	grown := len(p.set.photos) > m.photos
	if len(m.test) > 0 {
		p.evaluateOwn(m, "")
	}
	switch {
	case grown && len(p.set.labels()) > len(m.labels):
		p.evaluate(m, p.set)
	case grown:
	case p.random.IntN(2) == 0:
		var again runs.Result
		if p.readJSON(&again, "coordinator train --job "+m.dir+"/job.yaml"); again.Digest != m.digest {
			p.t.Errorf("the job file of %s gives the digest %s, want %s", m.dir, again.Digest, m.digest)
		}
		p.tally.count("repeated jobs", true)
	default:
		if p.isOtherSet(m) {
			p.evaluate(m, p.set)
		} else if len(m.test) > 0 {
			p.evaluateOwn(m, " --data "+p.set.dir)
		}
		p.train(training{weights: m, resumes: true})
	}
}

// isOtherSet reports whether later corrections have made the folder another set than the list of a run in Python.
// That run has recorded its own corrections by the list's names, so they cannot restore its set from the folder.
func (p *project) isOtherSet(m *model) bool {
	corrected := slices.ContainsFunc(sortedKeys(p.set.photos), func(file string) bool { return m.labels[file] != p.set.photos[file].given })
	return p.layout.python && corrected && !maps.Equal(m.labels, p.set.labels())
}

// A tally counts how often each check has found something, and how often nothing.
type tally struct {
	sync.Mutex
	found map[string][2]int
}

func (t *tally) count(check string, found bool) {
	t.Lock()
	defer t.Unlock()
	n := t.found[check]
	if found {
		n[0]++
	} else {
		n[1]++
	}
	t.found[check] = n
}

// TestProjects runs the seeds of the flags, or else one each with folders, a table and Python.
func TestProjects(t *testing.T) {
	if *seedCount == 0 {
		skip.Long(t)
		testProjects(t, 1, 5, 6)
		return
	}
	var seeds []int
	for i := range *seedCount {
		seeds = append(seeds, *firstSeed+i)
	}
	testProjects(t, seeds...)
}

// TestFurtherProjects has the other layouts. Together with the seeds of TestProjects, these include a second update
// of a student, a student on a list that has grown in Python, and comparisons by the answers of folds.
func TestFurtherProjects(t *testing.T) {
	skip.Large(t)
	testProjects(t, 2, 3, 4, 7, 8, 15)
}

func testProjects(t *testing.T, seeds ...int) {
	if runtime.GOOS == "windows" {
		t.Skip("the advised commands are run by sh")
	}
	pythonPackage, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	programs, all := testenv.BuildPrograms(t), &tally{found: map[string][2]int{}}
	t.Cleanup(func() { t.Logf("present and absent: %v", all.found) })
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			p := &project{
				t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), dir: t.TempDir(), programs: programs, pythonPackage: pythonPackage, layout: layouts[seed%len(layouts)],
				classes: classNames[:2], set: newFolder("photos"), fresh: newFolder("fresh"), followed: map[string]bool{}, tally: all,
			}
			t.Log(p.layout.name)
			if _, err := exec.LookPath("python3"); err != nil && p.layout.python {
				t.Skip("this layout needs python3")
			}
			p.live()
			for range p.followed {
				all.count("advised commands", true)
			}
		})
	}
}
