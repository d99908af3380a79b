package layouts

import (
	"flag"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"convoy/internal/job/reading"
)

// mostSteps is the number of questions that a person will answer for one set.
const mostSteps = 5

// mostReadings bounds the search in one layout.
const mostReadings = 400

// Attempt is one command of a person who follows offers.
type Attempt struct {
	Result
	Flags reading.Reading // all that the command has
	Steps int             // offers that were followed

	before *Attempt // nil for the first command
	asked  Question // by the command before
	offer  string   // of that question
}

// Attempts yields the command without flags, and then one command for each offer of each
// command, breadth first. An offer that is not valid on a command line gives a stop.
func Attempts(read func(reading.Reading) Result) iter.Seq[*Attempt] {
	return func(yield func(*Attempt) bool) {
		first := &Attempt{Result: read(reading.Reading{})}
		if !yield(first) {
			return
		}
		results := map[reading.Reading]Result{{}: first.Result}
		for open := []*Attempt{first}; len(open) > 0 && len(results) < mostReadings; open = open[1:] {
			for _, q := range open[0].Questions {
				for _, offer := range q.Offers {
					added, err := flagsOf(offer)
					a := &Attempt{Flags: open[0].Flags.With(added), Steps: open[0].Steps + 1, before: open[0], asked: q, offer: offer}
					switch result, known := results[a.Flags]; {
					case err != nil:
						a.Result = Result{Stop: err.Error()}
					case known:
						a.Result = result
					default:
						a.Result = read(a.Flags)
						results[a.Flags] = a.Result
						if a.Steps < mostSteps {
							open = append(open, a)
						}
					}
					if !yield(a) {
						return
					}
				}
			}
		}
	}
}

// flagsOf parses an offer as a command does to whose line the offer was pasted.
func flagsOf(offer string) (r reading.Reading, err error) {
	args, err := shellWords(offer)
	if err != nil {
		return r, err
	}
	flags := flag.NewFlagSet("train", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	for _, f := range r.Fields() {
		flags.Func(f.Flag, f.Usage, func(value string) error {
			*f.Value = f.Next(*f.Value, value)
			return nil
		})
	}
	flags.BoolVar(&r.SkipBroken, "skip-broken", false, "")
	if err = flags.Parse(args); err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("the shell gives the extra arguments %q", flags.Args())
	}
	return r, err
}

func needShell(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("offers are run through bash")
	}
}

var shellResults sync.Map // by text

// shellWords returns the arguments that bash makes of a text. Debian's sh lacks the quotes $'…'.
func shellWords(text string) ([]string, error) {
	words, _ := shellResults.LoadOrStore(text, sync.OnceValues(func() ([]string, error) {
		sh := exec.Command("bash", "-c", `printf '%s\0' `+text)
		sh.Dir = os.TempDir()
		out, err := sh.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("bash: %w: %s", err, out)
		}
		return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"), nil
	}))
	return words.(func() ([]string, error))()
}
