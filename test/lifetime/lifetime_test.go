//go:build long

package lifetime

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

var (
	firstSeed = flag.Int("lifetime.first", 1, "the first seed")
	seedCount = flag.Int("lifetime.seeds", 0, "how many seeds to run, -parallel at a time (default: a few that have every kind of event)")
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := testenv.RemovePrograms(); err != nil {
		fmt.Println(err)
	}
	os.Exit(code)
}

// usualSeeds have every kind of event.
var usualSeeds = []int{3, 29, 33}

// An event breaks or changes something, and does the operator's first steps. world.mend does the rest.
type event struct {
	name   string
	happen func(*world)
	// retires says that addresses may stop working, so the worker must first have learned all others.
	retires bool
}

var events = []event{
	{"a lost folder", (*world).loseFolder, false},
	{"a power cut", (*world).cutPower, false},
	{"a power cut with a lost folder", (*world).cutPowerAndLoseFolder, false},
	{"new addresses", (*world).move, true},
	{"a replaced coordinator", (*world).replace, true},
	{"a lost majority", (*world).loseMajority, true},
	{"backup and restore", (*world).restore, true},
	{"an eviction", (*world).evict, false},
	{"a revoked token", (*world).revokeToken, false},
	{"a second login", (*world).logInAgain, false},
	{"a newcomer with an evicted name", (*world).admitNamesake, false},
}

const eventsInSequence = 4

// plan returns a seed's events, and the source of their details.
func plan(seed int) (sequence []event, random *rand.Rand) {
	random = rand.New(rand.NewPCG(uint64(seed), 0))
	for range eventsInSequence {
		sequence = append(sequence, pick(random, events))
	}
	return sequence, random
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func shuffled[T any](random *rand.Rand, list []T) []T {
	list = slices.Clone(list)
	random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func TestUsualSeedsHaveEveryEvent(t *testing.T) {
	seen := map[string]bool{}
	for _, seed := range usualSeeds {
		sequence, _ := plan(seed)
		for _, e := range sequence {
			seen[e.name] = true
		}
	}
	for _, e := range events {
		if !seen[e.name] {
			t.Errorf("the seeds %v lack %s: choose others", usualSeeds, e.name)
		}
	}
}

// The job has about 160 steps. They are slow, so that the job is under way during all events at little cost.
const (
	slowStep      = "300ms"
	stepsForEvent = 20
	jobFile       = `model: {layers: [{type: flatten}, {type: linear, out: 10}]}
data: {dir: %q}
epochs: 4
batch: 4
micro_batches: 1
optimizer: {lr: 0.01, momentum: 0.9}
checkpoint: {every: 10}
`
)

// writeJob returns the path of a job file.
func writeJob(t *testing.T) string {
	const train, test, side = 160, 4, 4
	pixels, labels := datafiles.Noise((train+test)*side*side), []byte(strings.Repeat("\x00\x01", train/2))
	data := datafiles.Write(t, map[string][]byte{
		"train-images-idx3-ubyte": datafiles.IDXBytes(datafiles.IDXImages, pixels[:train*side*side], train, side, side),
		"train-labels-idx1-ubyte": datafiles.IDXBytes(datafiles.IDXLabels, labels, train),
		"t10k-images-idx3-ubyte":  datafiles.IDXBytes(datafiles.IDXImages, pixels[train*side*side:], test, side, side),
		"t10k-labels-idx1-ubyte":  datafiles.IDXBytes(datafiles.IDXLabels, labels[:test], test),
	})
	return filepath.Join(datafiles.Write(t, map[string][]byte{"job.yaml": fmt.Appendf(nil, jobFile, data)}), "job.yaml")
}

func TestLifetime(t *testing.T) {
	seeds := usualSeeds
	if *seedCount == 0 {
		skip.Long(t)
	} else {
		seeds = nil
		for i := range *seedCount {
			seeds = append(seeds, *firstSeed+i)
		}
	}
	programs, job := testenv.BuildPrograms(t), writeJob(t)
	alone := newSite(t, programs).machine("alone", "ada")
	digest := decode[struct{ Digest string }](alone, "coordinator", "train", "--job", job).Digest
	if digest == "" {
		t.Fatal("train has printed no digest")
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			sequence, random := plan(seed)
			w := &world{site: newSite(t, programs), random: random, jobFile: job, owners: map[string]string{}}
			w.found()
			w.check()
			for i, e := range sequence {
				if e.retires {
					w.awaitWorker()
				}
				w.release()
				w.note("EVENT %d of seed %d: %s", i+1, seed, e.name)
				e.happen(w)
				w.check()
			}
			w.finish(digest)
		})
	}
}
