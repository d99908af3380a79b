package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/data/core"
	"convoy/internal/system/bounded"
)

// UnusableBackupError is the error for a backup file that cannot be restored. Its text says what is wrong with the
// file, and what the user should do.
type UnusableBackupError string

func (e UnusableBackupError) Error() string { return string(e) }

// ErrNewerFormat means that the backup has a newer format than this release can read.
const ErrNewerFormat UnusableBackupError = "a newer release wrote it: use that release"

// These errors report a file that is not a backup at all, and a backup that ends too early.
const (
	errNotABackup UnusableBackupError = "it is not a backup of a cluster: name a file that `coordinator cluster backup` wrote, and uncompress it if it is compressed"
	errTruncated  UnusableBackupError = "it is cut off: copy it again, or take another backup"
)

// These limits apply to the archive entries that are read completely into memory. They keep a corrupt size
// field from exhausting the memory.
const (
	maxHeaderBytes             = 64 << 10
	maxLedgerArchiveEntryBytes = 256 << 20
	maxFSMStateBytes           = 2<<30 - 1 // the maximum size of a protobuf message
)

// validEntryNamePattern matches the names of all archive entries between the header and the checksums. No
// name that it matches can escape the destination folder.
var validEntryNamePattern = regexp.MustCompile(`^(state|data/(shards|manifests|names)/[0-9a-f]{64}|jobs/[a-z0-9][a-z0-9._-]{0,80}/(events\.log|rows-\d{1,13}|checkpoints/step-\d{9,13}\.safetensors))$`)

// Metadata is the metadata of a backup: its header and the cluster's replicated state.
type Metadata struct {
	Head
	FSMState *api.Control
}

// archiveReader holds the state of one call of VerifyAndUnpack. It collects the digests, ledger positions and
// shard lists of the entries, which checkCompleteAndPruneExtras finally compares with the cluster state in
// the backup.
type archiveReader struct {
	Metadata
	destination           restoreFolder
	digestsByEntry        map[string]digest.Sum     // the SHA-256 of each entry read so far, by entry name
	lastRowByJob          map[string]*api.LedgerRow // the last ledger row read so far, by job ID
	shardsByManifestEntry map[string][]core.Shard   // each dataset's shards, by the entry name of its manifest
}

// VerifyAndUnpack verifies a complete backup archive and returns its metadata. Unless dir is "", it also unpacks the
// jobs and datasets into that data folder and syncs them to disk. After an error, the caller must remove
// the unpacked files. Errors that are caused by the backup file have the type UnusableBackupError.
func VerifyAndUnpack(ctx context.Context, from io.Reader, dir string) (Metadata, error) {
	r := &archiveReader{destination: restoreFolder{dir: dir}, digestsByEntry: map[string]digest.Sum{}, lastRowByJob: map[string]*api.LedgerRow{}, shardsByManifestEntry: map[string][]core.Shard{}}
	err := errors.Join(r.readEntries(ctx, bufio.NewReaderSize(from, 1<<20)), r.destination.closeLedger())
	if err == nil {
		err = r.checkCompleteAndPruneExtras()
	}
	switch {
	case err == nil, ctx.Err() != nil, errors.As(err, new(UnusableBackupError)), errors.As(err, new(*fs.PathError)), errors.Is(err, ledger.ErrDiskWrite):
	case r.FormatVersion == 0:
		err = errNotABackup
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errTruncated
	default:
		err = UnusableBackupError(fmt.Sprintf("it is damaged (%v): copy it again, or take another backup", err))
	}
	return r.Metadata, err
}

func (r *archiveReader) readEntries(ctx context.Context, from io.Reader) error {
	in, sums := tar.NewReader(from), sha256.New()
	for ctx.Err() == nil {
		h, err := in.Next()
		if err != nil {
			return err
		}
		sum := sha256.New()
		if err := r.readEntry(h, io.TeeReader(in, sum)); err != nil {
			return err
		}
		if h.Name == checksumsEntryName {
			if !bytes.Equal(sum.Sum(nil), sums.Sum(nil)) {
				return errors.New("its entries do not have their checksums")
			}
			return checkTarTrailer(from, h.Size)
		}
		r.digestsByEntry[h.Name] = digest.Sum(sum.Sum(nil))
		sums.Write(fmt.Appendf(nil, checksumLineFormat, sum.Sum(nil), h.Name)) // writing to a hash never fails
	}
	return ctx.Err()
}

// checkTarTrailer reads the padding of the last entry and the two empty blocks that end a tar archive. It
// returns an error if they are truncated, or if other data follows.
func checkTarTrailer(from io.Reader, lastSize int64) error {
	const block = 512
	rest, err := io.ReadAll(io.LimitReader(from, 4*block))
	switch {
	case err != nil:
		return err
	case int64(len(rest)) < -lastSize&(block-1)+2*block:
		return errTruncated
	case len(bytes.Trim(rest, "\x00")) > 0:
		return errors.New("other bytes follow its checksums")
	}
	return nil
}

func (r *archiveReader) readEntry(h *tar.Header, body io.Reader) error {
	_, twice := r.digestsByEntry[h.Name]
	switch {
	case r.FormatVersion == 0:
		return r.readHeader(h, body)
	case h.Name == checksumsEntryName:
		_, err := io.Copy(io.Discard, body)
		return err
	case twice || h.Typeflag != tar.TypeReg || !validEntryNamePattern.MatchString(h.Name):
		return fmt.Errorf("the entry %.120q does not belong in a backup", h.Name)
	case h.Name == fsmStateEntryName:
		r.FSMState = &api.Control{}
		return readAndParseEntry(h, body, maxFSMStateBytes, func(b []byte) error { return proto.Unmarshal(b, r.FSMState) })
	case strings.HasPrefix(path.Base(h.Name), ledgerRowsFilePrefix):
		return readAndParseEntry(h, body, maxLedgerArchiveEntryBytes, func(b []byte) error { return r.readLedgerRows(path.Base(path.Dir(h.Name)), b) })
	case strings.HasPrefix(h.Name, manifestEntryPrefix):
		return readAndParseEntry(h, body, core.MaxManifestBytes, func(b []byte) error {
			m, err := core.ParseManifest(b)
			if err != nil {
				return fmt.Errorf("%s is not a manifest", h.Name)
			}
			r.shardsByManifestEntry[h.Name] = m.Shards
			return r.destination.writeFile(h.Name, bytes.NewReader(b))
		})
	}
	return r.destination.writeFile(h.Name, body)
}

func readAndParseEntry(h *tar.Header, body io.Reader, limit int64, parse func([]byte) error) error {
	if h.Size > limit {
		return fmt.Errorf("%s has %d bytes, want at most %d", h.Name, h.Size, limit)
	}
	b, err := bounded.ReadAll(body, limit)
	if err != nil {
		return err
	}
	return parse(b)
}

func (r *archiveReader) readHeader(h *tar.Header, body io.Reader) error {
	if h.Name != headerEntryName {
		return errNotABackup
	}
	r.FormatVersion = LatestFormatVersion // the file is a backup, so later errors report it as damaged rather than as another kind of file
	err := readAndParseEntry(h, body, maxHeaderBytes, func(b []byte) error { return json.Unmarshal(b, &r.Head) })
	if r.FormatVersion > LatestFormatVersion {
		return ErrNewerFormat
	}
	return err
}

func (r *archiveReader) readLedgerRows(job string, b []byte) error {
	var part api.BackupRows
	if err := proto.Unmarshal(b, &part); err != nil {
		return err
	}
	chain, ok := digest.FromBytes(part.Chain)
	if !ok || len(part.Rows) == 0 || part.Rows[0].Step != r.nextLedgerStep(job) {
		return fmt.Errorf("the ledger of job %s has a gap", job)
	}
	r.lastRowByJob[job] = part.Rows[len(part.Rows)-1]
	return r.destination.appendLedgerRows(job, chain, part.Rows)
}

func (r *archiveReader) nextLedgerStep(job string) uint64 {
	if last := r.lastRowByJob[job]; last != nil {
		return last.Step + 1
	}
	return 0
}

// checkCompleteAndPruneExtras checks that the archive had every ledger, checkpoint and dataset that the
// backup's cluster state refers to, with the recorded digests. It then removes the unpacked files that the
// state does not refer to.
func (r *archiveReader) checkCompleteAndPruneExtras() error {
	if r.FSMState == nil {
		return errors.New("it has no state")
	}
	jobs, needed := map[string]bool{}, map[string]digest.Sum{}
	for _, j := range r.FSMState.Jobs {
		id := j.GetSubmit().GetJob()
		if strings.ContainsAny(id, `/\`) || !validEntryNamePattern.MatchString(eventLogEntryName(id)) || jobs[id] {
			return fmt.Errorf("%.90q is not the ID of one job", id)
		}
		if r.nextLedgerStep(id) != j.Committed || !bytes.Equal(r.lastRowByJob[id].GetRecordChain(), j.RecordChain) {
			return fmt.Errorf("the ledger of job %s does not end as recorded", id)
		}
		jobs[id] = true
		for _, c := range NewestAndBestCheckpoints(j) {
			needed[checkpointEntryName(id, c.Step)], _ = digest.FromBytes(c.Sha256)
		}
	}
	for _, sum := range DatasetManifestsToBackUp(r.FSMState) {
		name := manifestEntryPrefix + sum.String()
		needed[name] = sum
		if names, has := r.digestsByEntry[datasetFileNamesEntryPrefix+sum.String()]; has {
			needed[datasetFileNamesEntryPrefix+sum.String()] = names
		}
		for _, shard := range shardsToBackUp(r.FSMState, sum, r.shardsByManifestEntry[name]) {
			needed[shardEntryPrefix+shard.SHA256] = shard.Digest()
		}
	}
	for name, want := range needed {
		if got, has := r.digestsByEntry[name]; !has || got != want {
			return fmt.Errorf("%s is missing, or not as recorded", name)
		}
	}
	return r.destination.pruneAndSync(jobs, needed)
}

// ClusterUID returns the unique ID of the cluster that wrote a backup, or "" for a damaged file. It verifies
// nothing, and skips the other entries.
func ClusterUID(file io.Reader) string {
	for in := tar.NewReader(file); ; {
		h, err := in.Next()
		if err != nil {
			return ""
		}
		if h.Name == fsmStateEntryName {
			var state api.Control
			if readAndParseEntry(h, in, maxFSMStateBytes, func(b []byte) error { return proto.Unmarshal(b, &state) }) != nil {
				return ""
			}
			return state.GetUid()
		}
	}
}

// StartsWithBackupHeader reports whether a file starts with the header entry of a backup, in any format version. It does
// not verify the rest of the file.
func StartsWithBackupHeader(file io.Reader) bool {
	first, err := tar.NewReader(file).Next()
	return err == nil && first.Name == headerEntryName
}
