// Package backup writes and reads the file that `coordinator cluster backup` creates. The file is a tar
// archive with these entries:
//
//	convoy-backup.json                     the header (Head)
//	jobs/ID/checkpoints/step-N.safetensors a job's checkpoint
//	jobs/ID/rows-N                         an api.BackupRows: the job's ledger rows from step N on
//	jobs/ID/events.log                     the job's event log
//	data/manifests/SHA, data/shards/SHA    datasets; without the shards that stay in a shared folder or S3
//	data/names/SHA                         the original file names of the dataset with that manifest
//	state                                  an api.Control: the replicated state, without private keys
//	SHA256SUMS                             checksums of all earlier entries, in the format of sha256sum
//
// The replicated state is written after the files, so the cluster may keep changing while the files are
// copied. A restore ignores files that the state does not refer to.
//
// Begin with Writer in backup.go, and VerifyAndUnpack in read.go. The tests are in another folder:
//
//	go test ./test/stories -run 'Backup|Restore|TestRefusals'
package backup

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
)

// LatestFormatVersion is the version of the backup file format that this release writes, and the newest that
// it reads. Version 1 has no file names of datasets, and version 2 no records of join tokens and issued keys.
const LatestFormatVersion = 3

// Head is the header of a backup archive, and its first entry. It records the
// format version, and which cluster and release wrote the backup at what time.
// The published schema of the JSON output refers to this type by its name.
type Head struct {
	FormatVersion         int       `json:"format"`
	ClusterName           string    `json:"cluster"`
	ReleaseVersion        string    `json:"release"`
	StartedAt             time.Time `json:"begun"`
	ProtocolsShareOnePort bool      `json:"one_port,omitempty"` // the cluster was bootstrapped with --init, so its protocols share one port
}

// These constants name the entries of the backup archive (see the package comment), and give the format of
// one line in SHA256SUMS.
const (
	headerEntryName             = "convoy-backup.json"
	fsmStateEntryName           = "state"
	checksumsEntryName          = "SHA256SUMS"
	shardEntryPrefix            = rundir.Data + "/shards/"
	manifestEntryPrefix         = rundir.Data + "/manifests/"
	datasetFileNamesEntryPrefix = rundir.Data + "/names/"
	ledgerRowsFilePrefix        = "rows-"
	checksumLineFormat          = "%x  %s\n"
)

func checkpointEntryName(job string, step uint64) string {
	return filepath.ToSlash(rundir.CheckpointAt(rundir.Job("", job), int(step)))
}

func eventLogEntryName(job string) string {
	return filepath.ToSlash(rundir.Events(rundir.Job("", job)))
}

// NewestAndBestCheckpoints returns the checkpoints of a job that a backup includes: the newest and the best.
func NewestAndBestCheckpoints(j *api.JobRecord) (all []*api.CheckpointRecord) {
	if j.Checkpoint != nil {
		all = append(all, j.Checkpoint)
	}
	if best := j.BestCheckpoint; best != nil && best.Step != j.Checkpoint.GetStep() {
		all = append(all, best)
	}
	return all
}

// DatasetManifestsToBackUp returns the manifest digests of the datasets that a backup includes: all datasets
// in the cluster's state except the built-in one.
func DatasetManifestsToBackUp(state *api.Control) (all []digest.Sum) {
	builtin := core.Digits().Manifest.Digest()
	for _, b := range state.Manifests {
		if sum, ok := digest.FromBytes(b); ok && sum != builtin {
			all = append(all, sum)
		}
	}
	return all
}

// Writer writes a backup archive entry by entry, and skips entries that it has already written. Errors are
// sticky: after the first error it adds no more entries, and Err returns that error. A Writer is not safe
// for concurrent use.
type Writer struct {
	archive             *tar.Writer
	header              Head
	checksumLines       []byte
	writtenEntries      map[string]bool   // the names of the archive entries that have been written
	ledgerRowCountByJob map[string]uint64 // the number of ledger rows that have been written, by job ID
	// datasetsWithoutShards marks the datasets whose shards were left out because they stay in a shared
	// folder or S3. If such a dataset is uploaded while the backup runs, Writer.AddDataset adds its shards.
	datasetsWithoutShards map[digest.Sum]bool
	err                   error
}

// NewWriter starts a backup archive on the writer to, and writes the header as its first entry.
func NewWriter(to io.Writer, header Head) *Writer {
	w := &Writer{archive: tar.NewWriter(to), header: header, writtenEntries: map[string]bool{}, ledgerRowCountByJob: map[string]uint64{}, datasetsWithoutShards: map[digest.Sum]bool{}}
	text, err := json.Marshal(header)
	w.recordError(err)
	w.addBytes(headerEntryName, append(text, '\n'))
	return w
}

// Err returns the first error that occurred while the archive was written, or nil.
func (w *Writer) Err() error { return w.err }

func (w *Writer) recordError(err error) { w.err = cmp.Or(w.err, err) }

func (w *Writer) addEntry(name string, size int64, from io.Reader) {
	if w.err != nil || w.writtenEntries[name] {
		return
	}
	if w.err = w.archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: w.header.StartedAt.Truncate(time.Second)}); w.err != nil {
		return
	}
	sum := sha256.New()
	_, w.err = io.CopyN(io.MultiWriter(w.archive, sum), from, size)
	w.checksumLines, w.writtenEntries[name] = fmt.Appendf(w.checksumLines, checksumLineFormat, sum.Sum(nil), name), true
}

func (w *Writer) addBytes(name string, b []byte) { w.addEntry(name, int64(len(b)), bytes.NewReader(b)) }

func (w *Writer) addMessage(name string, m proto.Message) {
	b, err := proto.Marshal(m)
	w.recordError(err)
	w.addBytes(name, b)
}

// HasCheckpoint reports whether the archive already contains the job's checkpoint of the given step.
func (w *Writer) HasCheckpoint(job string, step uint64) bool {
	return w.writtenEntries[checkpointEntryName(job, step)]
}

// AddCheckpoint adds a job's checkpoint file to the archive. It reads size bytes from the reader from.
func (w *Writer) AddCheckpoint(job string, step uint64, size int64, from io.Reader) {
	w.addEntry(checkpointEntryName(job, step), size, from)
}

// NextLedgerStep returns the first step of a job whose ledger row is not yet in the archive.
func (w *Writer) NextLedgerStep(job string) uint64 { return w.ledgerRowCountByJob[job] }

// AddLedgerRows adds consecutive ledger rows of a job to the archive. The rows must start at the step that
// Writer.NextLedgerStep returns, and must end with the last row of a Raft log entry.
func (w *Writer) AddLedgerRows(j *api.JobRecord, rows []*api.LedgerRow) {
	id := j.Submit.Job
	w.addMessage(path.Join(rundir.Jobs, id, fmt.Sprint(ledgerRowsFilePrefix, w.ledgerRowCountByJob[id])), &api.BackupRows{Chain: j.Start.GetChain(), Rows: rows})
	w.ledgerRowCountByJob[id] += uint64(len(rows))
}

// AddEventLog adds a job's event log to the archive, as one JSON object on each line.
func (w *Writer) AddEventLog(job string, lines []*api.LogLine) {
	var text []byte
	for _, l := range lines {
		line, err := protojson.Marshal(l)
		w.recordError(err)
		text = append(append(text, line...), '\n')
	}
	w.addBytes(eventLogEntryName(job), text)
}

// AddDataset adds the manifest, shards and file names of a dataset, unless the
// archive already has them. It returns only errors from reading the store; Err reports write errors.
func (w *Writer) AddDataset(store *core.Store, state *api.Control, manifestDigest digest.Sum) error {
	if w.writtenEntries[manifestEntryPrefix+manifestDigest.String()] && !w.datasetsWithoutShards[manifestDigest] {
		return nil
	}
	m, err := store.Manifest(manifestDigest)
	if err != nil {
		return err
	}
	for _, shard := range shardsToBackUp(state, manifestDigest, m.Shards) {
		if name := shardEntryPrefix + shard.SHA256; !w.writtenEntries[name] && w.err == nil {
			b, err := store.Get(shard.Digest())
			if err != nil {
				return err
			}
			w.addBytes(name, b)
		}
	}
	// A dataset is usable without its original file names, so a damaged list of names is skipped and does
	// not fail the backup.
	if names, _ := store.PackedNames(manifestDigest); m.CheckNames(names) == nil {
		w.addBytes(datasetFileNamesEntryPrefix+manifestDigest.String(), names)
	}
	w.addBytes(manifestEntryPrefix+manifestDigest.String(), m.Canonical())
	w.datasetsWithoutShards[manifestDigest] = state.Sets[manifestDigest.String()].GetPlace() != ""
	return nil
}

// shardsToBackUp returns the shards of a dataset that a backup includes. That is all of them, or none if
// the cluster reads the dataset from a shared folder or S3.
func shardsToBackUp(state *api.Control, manifestDigest digest.Sum, shards []core.Shard) []core.Shard {
	if state.Sets[manifestDigest.String()].GetPlace() != "" {
		return nil
	}
	return shards
}

// Finish writes the cluster's replicated state and the checksums, and closes the archive. All files that
// the state refers to must have been added before.
func (w *Writer) Finish(state *api.Control) error {
	w.addMessage(fsmStateEntryName, state)
	w.addBytes(checksumsEntryName, w.checksumLines)
	w.recordError(w.archive.Close())
	return w.err
}
