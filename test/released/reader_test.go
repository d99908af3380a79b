//go:build released

package released

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"convoy/digest"
	"convoy/job/reading"
	"convoy/test/layouts"
)

// The sources of the reader's program, by the first format for which they compile.
var (
	//go:embed testdata/reader3/main.go
	reader3 []byte
	//go:embed testdata/reader5/main.go
	reader5 []byte
)

// reader opens data sets with a release's code. Its answers are cached, and its program is built
// and started only if one is missing.
type reader struct {
	*release
	t       *testing.T
	program []byte // its source
	answers string // a folder

	mu      sync.Mutex
	started func() error
	in      io.WriteCloser
	out     *json.Decoder
}

func newReader(t *testing.T, old *release) *reader {
	program := reader3
	if old.format >= 5 {
		program = reader5
	}
	r := &reader{release: old, t: t, program: program, answers: filepath.Join(old.cache, "layouts", digest.Of(program).String())}
	r.started = sync.OnceValue(r.start)
	must(t, os.MkdirAll(r.answers, 0o700))
	return r
}

// read returns what the release makes of the set at root, whose files have a sum.
func (r *reader) read(sum digest.Sum, root string, flags reading.Reading) (result layouts.Result) {
	place, placeholder := []byte(filepath.Dir(root)), []byte("/PLACE")
	file := filepath.Join(r.answers, digest.Of(fmt.Append(nil, sum, flags.String())).String())
	answer, err := os.ReadFile(file)
	if err != nil || !json.Valid(answer) { // an interrupted run may have left half of it
		if answer, err = r.ask(layouts.Overrides(root, flags)); err == nil {
			answer = bytes.ReplaceAll(answer, place, placeholder)
			err = os.WriteFile(file, answer, 0o600)
		}
	}
	if err == nil {
		err = json.Unmarshal(bytes.ReplaceAll(answer, placeholder, place), &result)
	}
	if err != nil {
		r.t.Errorf("the reader of %s: %v", r.commit, err)
		return layouts.Result{Stop: err.Error()}
	}
	if offers := offersIn(result.Stop); offers != nil && result.Questions == nil {
		result.Questions = []layouts.Question{{Text: result.Stop, Offers: offers}}
	}
	return result
}

func (r *reader) ask(overrides []string) (answer json.RawMessage, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err = r.started(); err == nil {
		err = json.NewEncoder(r.in).Encode(overrides)
	}
	if err == nil {
		err = r.out.Decode(&answer)
	}
	return answer, err
}

func (r *reader) start() error {
	dir := filepath.Join(r.source, "cmd", "reader")
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "main.go"), r.program, 0o600)); err != nil {
		return err
	}
	if err := r.compile("./cmd/reader"); err != nil {
		return err
	}
	p := exec.Command(filepath.Join(r.programs, "reader"))
	in, inErr := p.StdinPipe()
	out, outErr := p.StdoutPipe()
	p.Stderr = os.Stderr
	if err := errors.Join(inErr, outErr, p.Start()); err != nil {
		return err
	}
	r.in, r.out = in, json.NewDecoder(out)
	r.t.Cleanup(func() { must(r.t, errors.Join(in.Close(), p.Wait())) })
	return nil
}
