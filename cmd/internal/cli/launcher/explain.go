package launcher

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"convoy/cmd/internal/cli"
	"convoy/digest"
	"convoy/internal/system/bounded"
)

// A launcher such as srun merges the output of all tasks. There one task prints an error that several
// have, and each of the others prints a line that names that task.

const (
	// lingerFor is how long a task stays after it has printed an error. A launcher may kill all tasks
	// when one exits, and the others may not have printed yet.
	lingerFor = time.Second
	// receiptLife is how much later than the first task another one may have the same error.
	receiptLife   = time.Minute
	receiptPrefix = "convoy-error-"
)

// Explain returns the error with which this task exits if it fails by itself. The tasks may have no
// run's folder in common, so the first one with an error leaves a receipt in the user's cache, or else
// in the temporary folder. A task that sees no receipt prints the error.
func (t Task) Explain(err error) error {
	if err == nil || t.Tasks <= 1 {
		return err
	}
	if t.OneOutput {
		name := receiptPrefix + digest.Of([]byte(t.Allocation + "\n" + err.Error())).String()[:16]
		// A receipt with this task's number is from an earlier command.
		if first, known := t.firstWith(name); known && first != t.Number {
			return t.ReferTo(first, OutcomeOf(err))
		}
	}
	return t.Linger(fmt.Errorf("%v: %w", t, err))
}

// ReferTo returns an error with the exit code of an outcome, and without its message.
func (t Task) ReferTo(printing int, o *Outcome) error {
	if !t.OneOutput || o.Message == "" {
		return o.Err()
	}
	return t.Linger((&Outcome{fmt.Sprintf("%v stops: task %d says why", t, printing), o.Kind}).Err())
}

// Linger delays the exit with err, so that the other tasks can print before the launcher kills them.
func (t Task) Linger(err error) error {
	if err == nil || !t.OneOutput || t.Tasks <= 1 {
		return err
	}
	return cli.Linger(err, lingerFor)
}

// firstWith returns the number of the task that has made a receipt, which may be this one.
func (t Task) firstWith(name string) (number int, known bool) {
	dir := cli.UserCache("errors")
	if dir == "" || os.MkdirAll(dir, 0o700) != nil {
		dir = os.TempDir()
	}
	removeOldReceipts(dir)
	path := filepath.Join(dir, name)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, err = fmt.Fprintln(f, t.Number)
		return t.Number, errors.Join(err, f.Close()) == nil
	}
	for tries := 0; tries < 20 && errors.Is(err, fs.ErrExist); tries++ {
		text, _ := bounded.ReadFile(path, bounded.Small) // it is empty for a moment
		if number, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			return number, number >= 0 && number < t.Tasks
		}
		time.Sleep(lingerFor / 20)
	}
	return 0, false
}

func removeOldReceipts(dir string) {
	entries, _ := os.ReadDir(dir) // none after an error
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), receiptPrefix) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()).Abs() > receiptLife {
			_ = os.Remove(filepath.Join(dir, e.Name())) // another task may be faster
		}
	}
}
