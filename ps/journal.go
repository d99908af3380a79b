package ps

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protojson"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/logs"
)

// journal writes the events of each job into the job's folder, one line of JSON each.
type journal struct {
	dir, replica string
	later        func(func()) bool // runs a function in the ledgers' goroutine
	deleted      func(job string) bool
	log          *zap.Logger
}

// write also sends the event to the process's log. An event that cannot be written is only
// there.
func (j *journal) write(job string, event logs.Line, text string) {
	j.writeLine(job, event, &api.LogLine{Text: text})
}

// writeLine is write for a line with typed fields. It sets the time and the replica.
func (j *journal) writeLine(job string, event logs.Line, l *api.LogLine) {
	event.Write(j.log, zap.InfoLevel, zap.String("job", job), zap.String("text", l.Text))
	l.UnixNanos, l.Replica = time.Now().UnixNano(), j.replica
	j.later(func() {
		if j.deleted(job) {
			return
		}
		line, err := protojson.Marshal(l)
		if err == nil {
			err = appendLine(j.path(job), line)
		}
		if err != nil {
			j.log.Warn("job log not written", zap.String("job", job), zap.Error(err))
		}
	})
}

func (j *journal) path(job string) string { return rundir.Events(rundir.Job(j.dir, job)) }

func appendLine(path string, line []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { // a job that has not run has no folder yet
		return err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}

// jobID matches valid job IDs. Callers from outside name jobs, and the names become parts
// of paths.
var jobID = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,80}$`)

// read returns a job's events. It skips a line that a crash has cut off.
func (j *journal) read(job string) ([]*api.LogLine, error) {
	if !jobID.MatchString(job) {
		return nil, fmt.Errorf("%q is not a job ID", job)
	}
	f, err := os.Open(j.path(job))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	var lines []*api.LogLine
	scan := bufio.NewScanner(f)
	scan.Buffer(nil, 1<<20)
	for scan.Scan() {
		line := &api.LogLine{}
		if protojson.Unmarshal(scan.Bytes(), line) == nil {
			lines = append(lines, line)
		}
	}
	return lines, scan.Err()
}

func (j *journal) checkpointWaits(job string, step int, why error) {
	j.write(job, logs.Event("checkpoint waits", zap.Int("step", step), zap.Error(why)), fmt.Sprintf("the checkpoint at step %d waits: %v", step, why))
}
