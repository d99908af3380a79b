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

// jobEventLog appends each job's events to a file in the job's folder, as one
// line of JSON for each event. It is safe for concurrent use, because all file
// writes run on the ledgerStore's goroutine.
type jobEventLog struct {
	dataDir, replicaID string
	// enqueueWrite queues a file write on the ledgerStore's goroutine, so that
	// the caller does not wait for the disk. It returns false if the
	// ledgerStore is closed.
	enqueueWrite func(func()) bool
	isJobDeleted func(jobID string) bool
	log          *zap.Logger
}

// write appends text to a job's event log file, asynchronously, and also writes
// the event to the process's log. If the file write fails, the event appears
// only in the process's log.
func (j *jobEventLog) write(jobID string, event logs.Line, text string) {
	j.writeLine(jobID, event, &api.LogLine{Text: text})
}

// writeLine appends a structured line to a job's event log file,
// asynchronously, and also writes the event to the process's log. It sets the
// line's timestamp and replica ID.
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

func (j *jobEventLog) path(jobID string) string { return rundir.Events(rundir.Job(j.dataDir, jobID)) }

func appendLine(path string, line []byte) error {
	// A job that has never run has no folder yet, so create the folder
	// first.
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}

// jobIDPattern matches valid job IDs. Remote callers supply job IDs, which
// become parts of file paths, so the pattern prevents path traversal.
var jobIDPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,80}$`)

// read returns the lines of a job's event log file on this replica. It skips
// lines that cannot be parsed, such as one that a crash has truncated.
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
	defer func() { _ = f.Close() }() // the file is read-only, so a Close error loses no data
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
