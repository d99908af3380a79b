//go:build released

package released

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"convoy/digest"
	"convoy/internal/job/reading"
	"convoy/test/layouts"
)

// The sources of the reader's program, by the first release for which they compile.
var (
	//go:embed testdata/reader3/main.go
	reader3 []byte
	//go:embed testdata/reader5/main.go
	reader5 []byte
)

// reader says how a release opens the data sets of sample.
type reader struct {
	*release
	t *testing.T

	mu      sync.Mutex
	answers map[string]json.RawMessage // by the set's files and the flags
	in      *json.Encoder              // nil unless the release's program runs
	out     *json.Decoder
}

func newReader(t *testing.T, old *release) *reader {
	return &reader{release: old, t: t, answers: recall(t, old, t.TempDir(), func(old *built) map[string]json.RawMessage {
		r := startReader(t, old)
		sample.Each(t, func(l *layouts.Layout, root string, _ *layouts.Report) { r.follow(l, root) })
		return r.answers
	})}
}

// startReader compiles a program within the release's source, and starts it.
func startReader(t *testing.T, old *built) *reader {
	program := reader3
	if old.number >= 5 {
		program = reader5
	}
	write(t, old.source, "cmd/reader/main.go", string(program))
	must(t, old.compile("./cmd/reader"))
	p := exec.Command(filepath.Join(old.programs, "reader"))
	in, inErr := p.StdinPipe()
	out, outErr := p.StdoutPipe()
	p.Stderr = os.Stderr
	must(t, errors.Join(inErr, outErr, p.Start()))
	t.Cleanup(func() { must(t, errors.Join(in.Close(), p.Wait())) })
	return &reader{release: old.release, t: t, answers: map[string]json.RawMessage{}, in: json.NewEncoder(in), out: json.NewDecoder(out)}
}

// read returns what the release makes of the set at root, whose files have a sum.
func (r *reader) read(sum digest.Sum, root string, flags reading.Reading) (result layouts.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	place, placeholder := []byte(filepath.Dir(root)), []byte("/PLACE")
	key := fmt.Sprintf("%.16s %s", sum, bytes.ReplaceAll([]byte(flags.String()), place, placeholder))
	var err error
	if r.answers[key] == nil {
		var answer json.RawMessage
		answer, err = r.ask(layouts.Overrides(root, flags))
		r.answers[key] = bytes.ReplaceAll(answer, place, placeholder)
	}
	if err == nil {
		err = json.Unmarshal(bytes.ReplaceAll(r.answers[key], placeholder, place), &result)
	}
	if err != nil {
		r.t.Errorf("%v on layout %s: %v", r.release, filepath.Base(string(place)), err)
		return layouts.Result{Stop: err.Error()}
	}
	if offers := offersIn(result.Stop); offers != nil && result.Questions == nil {
		result.Questions = []layouts.Question{{Text: result.Stop, Offers: offers}}
	}
	return result
}

func (r *reader) ask(overrides []string) (answer json.RawMessage, err error) {
	if r.in == nil {
		return nil, fmt.Errorf("not recorded: add -all for other seeds; if the generator or the PNG encoder has changed, delete %s and run `%s`", r.recording(r.t), recordCommand)
	}
	if err = r.in.Encode(overrides); err == nil {
		err = r.out.Decode(&answer)
	}
	return answer, err
}
