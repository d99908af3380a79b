// Package backup writes and reads the file of `coordinator cluster backup`, a tar archive:
//
//	convoy-backup.json                     the Head
//	jobs/ID/checkpoints/step-N.safetensors
//	jobs/ID/rows-N                         an api.BackupRows: the ledger from step N on
//	jobs/ID/events.log
//	data/manifests/SHA, data/shards/SHA    without the shards of sets that lie at places
//	data/names/SHA                         the file names of the set with that manifest
//	state                                  an api.Control: the state of the log, without private keys
//	SHA256SUMS                             of all entries before it, for sha256sum
//
// The state comes after the files, so the cluster may change while they are copied.
// Files that the state does not name are ignored.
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
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/formats/rundir"
)

// Format is the version of the file's layout.
const Format = 3

// Earlier versions.
const (
	withoutNames  = 1 // has no file names
	withoutTokens = 2 // has no records of tokens and keys
)

// FormatFor returns the oldest version that can hold the sets and the tokens, which may be nil.
func FormatFor(store *core.Store, sets []digest.Sum, tokens *api.TokenState) int {
	if tokens != nil {
		return Format
	}
	if slices.ContainsFunc(sets, func(sum digest.Sum) bool { return store.NamesBytes(sum) > 0 }) {
		return withoutTokens
	}
	return withoutNames
}

// Head says where a backup is from.
type Head struct {
	Format  int       `json:"format"`
	Cluster string    `json:"cluster"`
	Release string    `json:"release"`
	Begun   time.Time `json:"begun"`
	OnePort bool      `json:"one_port,omitempty"` // the cluster was founded with --init
}

const (
	headName      = "convoy-backup.json"
	stateName     = "state"
	sumsName      = "SHA256SUMS"
	shardsName    = rundir.Data + "/shards/"
	manifestsName = rundir.Data + "/manifests/"
	namesName     = rundir.Data + "/names/"
	rowsName      = "rows-"
	sumsLine      = "%x  %s\n"
)

func checkpointName(job string, step uint64) string {
	return filepath.ToSlash(rundir.CheckpointAt(rundir.Job("", job), int(step)))
}

func eventsName(job string) string { return filepath.ToSlash(rundir.Events(rundir.Job("", job))) }

// Checkpoints returns those of a job that a backup has: the newest and the best.
func Checkpoints(j *api.JobRecord) (all []*api.CheckpointRecord) {
	if j.Checkpoint != nil {
		all = append(all, j.Checkpoint)
	}
	if best := j.BestCheckpoint; best != nil && best.Step != j.Checkpoint.GetStep() {
		all = append(all, best)
	}
	return all
}

// Sets returns the manifests of the sets that a backup has: all but the built-in one.
func Sets(state *api.Control) (all []digest.Sum) {
	builtin := core.Digits().Manifest.Digest()
	for _, b := range state.Manifests {
		if sum, ok := digest.FromBytes(b); ok && sum != builtin {
			all = append(all, sum)
		}
	}
	return all
}

// Writer writes a backup. After its first error it writes nothing, and Err returns that error.
type Writer struct {
	out    *tar.Writer
	head   Head
	sums   []byte
	has    map[string]bool     // by name
	rows   map[string]uint64   // how many, by job
	placed map[digest.Sum]bool // sets without their shards, which a later state may need
	err    error
}

// NewWriter begins a backup.
func NewWriter(to io.Writer, head Head) *Writer {
	w := &Writer{out: tar.NewWriter(to), head: head, has: map[string]bool{}, rows: map[string]uint64{}, placed: map[digest.Sum]bool{}}
	text, err := json.Marshal(head)
	w.fail(err)
	w.addBytes(headName, append(text, '\n'))
	return w
}

// Err returns the first error.
func (w *Writer) Err() error { return w.err }

func (w *Writer) fail(err error) { w.err = cmp.Or(w.err, err) }

func (w *Writer) add(name string, size int64, from io.Reader) {
	if w.err != nil || w.has[name] {
		return
	}
	if w.err = w.out.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: w.head.Begun.Truncate(time.Second)}); w.err != nil {
		return
	}
	sum := sha256.New()
	_, w.err = io.CopyN(io.MultiWriter(w.out, sum), from, size)
	w.sums, w.has[name] = fmt.Appendf(w.sums, sumsLine, sum.Sum(nil), name), true
}

func (w *Writer) addBytes(name string, b []byte) { w.add(name, int64(len(b)), bytes.NewReader(b)) }

func (w *Writer) addMessage(name string, m proto.Message) {
	b, err := proto.Marshal(m)
	w.fail(err)
	w.addBytes(name, b)
}

// HasCheckpoint reports whether Checkpoint was called for this step.
func (w *Writer) HasCheckpoint(job string, step uint64) bool { return w.has[checkpointName(job, step)] }

// Checkpoint adds a checkpoint's file of size bytes.
func (w *Writer) Checkpoint(job string, step uint64, size int64, from io.Reader) {
	w.add(checkpointName(job, step), size, from)
}

// NextRow is the first step of a job that Rows has not added.
func (w *Writer) NextRow(job string) uint64 { return w.rows[job] }

// Rows adds rows from NextRow on. They must end with an entry of the log.
func (w *Writer) Rows(j *api.JobRecord, rows []*api.LedgerRow) {
	id := j.Submit.Job
	w.addMessage(path.Join(rundir.Jobs, id, fmt.Sprint(rowsName, w.rows[id])), &api.BackupRows{Chain: j.Start.GetChain(), Rows: rows})
	w.rows[id] += uint64(len(rows))
}

// Events adds a job's log.
func (w *Writer) Events(job string, lines []*api.LogLine) {
	var text []byte
	for _, l := range lines {
		line, err := protojson.Marshal(l)
		w.fail(err)
		text = append(append(text, line...), '\n')
	}
	w.addBytes(eventsName(job), text)
}

// Set adds what it lacks of one of a state's sets. The error is the store's.
func (w *Writer) Set(store *core.Store, state *api.Control, sum digest.Sum) error {
	if w.has[manifestsName+sum.String()] && !w.placed[sum] {
		return nil
	}
	m, err := store.Manifest(sum)
	if err != nil {
		return err
	}
	for _, shard := range stored(state, sum, m.Shards) {
		if name := shardsName + shard.SHA256; !w.has[name] && w.err == nil {
			b, err := store.Get(shard.Digest())
			if err != nil {
				return err
			}
			w.addBytes(name, b)
		}
	}
	// A set can be used without its file names, so a damaged list does not prevent a backup.
	if names, _ := store.PackedNames(sum); w.head.Format > withoutNames && m.CheckNames(names) == nil {
		w.addBytes(namesName+sum.String(), names)
	}
	w.addBytes(manifestsName+sum.String(), m.Canonical())
	w.placed[sum] = state.Sets[sum.String()].GetPlace() != ""
	return nil
}

// stored returns the shards of a set that a backup has: none if the set lies at a place.
func stored(state *api.Control, sum digest.Sum, shards []core.Shard) []core.Shard {
	if state.Sets[sum.String()].GetPlace() != "" {
		return nil
	}
	return shards
}

// Finish ends the backup with a state whose files were all added.
func (w *Writer) Finish(state *api.Control) error {
	w.addMessage(stateName, state)
	w.addBytes(sumsName, w.sums)
	w.fail(w.out.Close())
	return w.err
}
