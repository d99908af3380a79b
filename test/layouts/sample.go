package layouts

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
)

// Sample says which layouts a test tries, and how much it shows of their faults.
type Sample struct {
	First, Count int    // seeds
	Words        string // empty for both
	Trait        string // part of a trait's name, or empty
	Keep         string // a folder, or empty
	Show         int    // layouts for each kind of fault
}

// SampleFlags defines the flags of a test program that tries count seeds by default.
func SampleFlags(count int) *Sample {
	var s Sample
	flag.IntVar(&s.First, "first", 0, "the first seed of the layouts")
	flag.IntVar(&s.Count, "layouts", count, "the number of seeds")
	flag.StringVar(&s.Words, "words", "", "real or nonsense (default both)")
	flag.StringVar(&s.Trait, "trait", "", "try only layouts with a trait that contains this text")
	flag.StringVar(&s.Keep, "keep", "", "a folder in which to keep the layouts")
	flag.IntVar(&s.Show, "show", 3, "the number of layouts to show for each kind of fault")
	return &s
}

// seeds returns the sample's seeds in order.
func (s Sample) seeds() (seeds []int) {
	for i := range s.Count {
		seeds = append(seeds, s.First+i)
	}
	return seeds
}

// Each writes each layout, and calls try with its place on several goroutines. Then it logs what
// try has counted, and fails the test if try has found faults.
func (s Sample) Each(t *testing.T, try func(l *Layout, root string, report *Report)) {
	needShell(t)
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	top, report := s.Keep, new(Report)
	if top == "" {
		top = t.TempDir()
	}
	for _, seed := range s.seeds() {
		for _, words := range []Words{Real, Nonsense} {
			if s.Words != "" && s.Words != string(words) {
				continue
			}
			group.Go(func() error {
				l, dir := Generate(seed, words), filepath.Join(top, fmt.Sprint(seed, "-", words))
				if !slices.ContainsFunc(append(l.Traits(), ""), func(trait string) bool { return strings.Contains(trait, s.Trait) }) {
					return nil
				}
				report.add(l)
				try(l, l.Write(dir), report)
				if s.Keep != "" {
					return nil
				}
				return os.RemoveAll(dir)
			})
		}
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	report.print(t, s.Show)
}
