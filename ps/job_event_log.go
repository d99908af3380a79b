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

// jobEventLog writes the events of each job into the job's folder, one line of JSON each.
type jobEventLog struct {
	dir, replicaID string
	enqueueWrite   func(func()) bool // runs a function in the ledgers' goroutine
	isJobDeleted   func(jobID string) bool
	log            *zap.Logger
}

// write also sends the event to the process's log. An event that cannot be written is only
// there.
func (j *jobEventLog) write(jobID string, event logs.Line, text string) {
	j.writeLine(jobID, event, &api.LogLine{Text: text})
}

// writeLine is write for a line with typed fields. It sets the time and the replica.
func (j *jobEventLog) writeLine(jobID string, event logs.Line, l *api.LogLine) {
	event.Write(j.log, zap.InfoLevel, zap.String("job", jobID), zap.String("text", l.Text))
	l.UnixNanos, l.Replica = time.Now().UnixNano(), j.replicaID
	j.enqueueWrite(func() {
		if j.isJobDeleted(jobID) {
			return
		}
		line, err := protojson.Marshal(l)
		if err == nil {
			err = appendLine(j.path(jobID), line)
		}
		if err != nil {
			j.log.Warn("job log not written", zap.String("job", jobID), zap.Error(err))
		}
	})
}

func (j *jobEventLog) path(jobID string) string { return rundir.Events(rundir.Job(j.dir, jobID)) }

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

// jobIDPattern matches valid job IDs. Callers from outside name jobs, and the names become parts
// of paths.
var jobIDPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,80}$`)

// read returns a job's events. It skips a line that a crash has cut off.
func (j *jobEventLog) read(jobID string) ([]*api.LogLine, error) {
	if !jobIDPattern.MatchString(jobID) {
		return nil, fmt.Errorf("%q is not a job ID", jobID)
	}
	f, err := os.Open(j.path(jobID))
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

func (j *jobEventLog) logCheckpointDelay(jobID string, step int, cause error) {
	j.write(jobID, logs.Event("checkpoint waits", zap.Int("step", step), zap.Error(cause)), fmt.Sprintf("the checkpoint at step %d waits: %v", step, cause))
}
