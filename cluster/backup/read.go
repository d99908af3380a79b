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
	"convoy/cluster/ledger"
	"convoy/data/core"
	"convoy/digest"
)

// Unusable says what is wrong with a backup's file, and what to do.
type Unusable string

func (u Unusable) Error() string { return string(u) }

// ErrNewer means that this release cannot read the file.
const ErrNewer Unusable = "a newer release wrote it: use that release"

const (
	errForeign Unusable = "it is not a backup of a cluster: name a file that `coordinator cluster backup` wrote, and uncompress it if it is compressed"
	errCut     Unusable = "it is cut off: copy it again, or take another backup"
)

// Limits of the entries that are read into memory, in bytes.
const (
	maxHead  = 64 << 10
	maxRows  = 256 << 20
	maxState = 2<<30 - 1 // protobuf's limit
)

// entryName matches the names between head and checksums. None leaves the folder.
var entryName = regexp.MustCompile(`^(state|data/(shards|manifests|names)/[0-9a-f]{64}|jobs/[a-z0-9][a-z0-9._-]{0,80}/(events\.log|rows-\d{1,13}|checkpoints/step-\d{9,13}\.safetensors))$`)

// Contents is what a backup has besides files.
type Contents struct {
	Head
	State *api.Control
}

type reader struct {
	Contents
	to     folder
	files  map[string]digest.Sum     // by name
	last   map[string]*api.LedgerRow // by job
	shards map[string][]core.Shard   // by the name of their manifest
}

// Read checks a whole backup. Unless dir is "", it also writes the jobs and sets into that data
// folder, durably. After an error the caller removes them. Faults of the file are Unusable.
func Read(ctx context.Context, from io.Reader, dir string) (Contents, error) {
	r := &reader{to: folder{dir: dir}, files: map[string]digest.Sum{}, last: map[string]*api.LedgerRow{}, shards: map[string][]core.Shard{}}
	err := errors.Join(r.entries(ctx, bufio.NewReaderSize(from, 1<<20)), r.to.closeLedger())
	if err == nil {
		err = r.complete()
	}
	switch {
	case err == nil, ctx.Err() != nil, errors.As(err, new(Unusable)), errors.As(err, new(*fs.PathError)), errors.Is(err, ledger.ErrDisk):
	case r.Format == 0:
		err = errForeign
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errCut
	default:
		err = Unusable(fmt.Sprintf("it is damaged (%v): copy it again, or take another backup", err))
	}
	return r.Contents, err
}

func (r *reader) entries(ctx context.Context, from io.Reader) error {
	in, sums := tar.NewReader(from), sha256.New()
	for ctx.Err() == nil {
		h, err := in.Next()
		if err != nil {
			return err
		}
		sum := sha256.New()
		if err := r.entry(h, io.TeeReader(in, sum)); err != nil {
			return err
		}
		if h.Name == sumsName {
			if !bytes.Equal(sum.Sum(nil), sums.Sum(nil)) {
				return errors.New("its entries do not have their checksums")
			}
			return end(from, h.Size)
		}
		r.files[h.Name] = digest.Sum(sum.Sum(nil))
		sums.Write(fmt.Appendf(nil, sumsLine, sum.Sum(nil), h.Name)) // a hash never fails
	}
	return ctx.Err()
}

// end reads the padding of the last entry, and tar's two empty blocks.
func end(from io.Reader, lastSize int64) error {
	const block = 512
	rest, err := io.ReadAll(io.LimitReader(from, 4*block))
	switch {
	case err != nil:
		return err
	case int64(len(rest)) < -lastSize&(block-1)+2*block:
		return errCut
	case len(bytes.Trim(rest, "\x00")) > 0:
		return errors.New("other bytes follow its checksums")
	}
	return nil
}

func (r *reader) entry(h *tar.Header, body io.Reader) error {
	_, twice := r.files[h.Name]
	switch {
	case r.Format == 0:
		return r.head(h, body)
	case h.Name == sumsName:
		_, err := io.Copy(io.Discard, body)
		return err
	case twice || h.Typeflag != tar.TypeReg || !entryName.MatchString(h.Name):
		return fmt.Errorf("the entry %.120q does not belong in a backup", h.Name)
	case h.Name == stateName:
		r.State = &api.Control{}
		return parse(h, body, maxState, func(b []byte) error { return proto.Unmarshal(b, r.State) })
	case strings.HasPrefix(path.Base(h.Name), rowsName):
		return parse(h, body, maxRows, func(b []byte) error { return r.rows(path.Base(path.Dir(h.Name)), b) })
	case strings.HasPrefix(h.Name, manifestsName):
		return parse(h, body, core.MaxManifestBytes, func(b []byte) error {
			m, err := core.ParseManifest(b)
			if err != nil {
				return fmt.Errorf("%s is not a manifest", h.Name)
			}
			r.shards[h.Name] = m.Shards
			return r.to.write(h.Name, bytes.NewReader(b))
		})
	}
	return r.to.write(h.Name, body)
}

func parse(h *tar.Header, body io.Reader, limit int64, take func([]byte) error) error {
	if h.Size > limit {
		return fmt.Errorf("%s has %d bytes, want at most %d", h.Name, h.Size, limit)
	}
	b, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return take(b)
}

func (r *reader) head(h *tar.Header, body io.Reader) error {
	if h.Name != headName {
		return errForeign
	}
	r.Format = Format // from here on it is a backup, if a damaged one
	err := parse(h, body, maxHead, func(b []byte) error { return json.Unmarshal(b, &r.Head) })
	if r.Format > Format {
		return ErrNewer
	}
	return err
}

func (r *reader) rows(job string, b []byte) error {
	var part api.BackupRows
	if err := proto.Unmarshal(b, &part); err != nil {
		return err
	}
	chain, ok := digest.FromBytes(part.Chain)
	if !ok || len(part.Rows) == 0 || part.Rows[0].Step != r.nextRow(job) {
		return fmt.Errorf("the ledger of job %s has a gap", job)
	}
	r.last[job] = part.Rows[len(part.Rows)-1]
	return r.to.append(job, chain, part.Rows)
}

func (r *reader) nextRow(job string) uint64 {
	if last := r.last[job]; last != nil {
		return last.Step + 1
	}
	return 0
}

// complete checks that the files are those that the state names, and drops the others.
func (r *reader) complete() error {
	if r.State == nil {
		return errors.New("it has no state")
	}
	jobs, needed := map[string]bool{}, map[string]digest.Sum{}
	for _, j := range r.State.Jobs {
		id := j.GetSubmit().GetJob()
		if strings.ContainsAny(id, `/\`) || !entryName.MatchString(eventsName(id)) || jobs[id] {
			return fmt.Errorf("%.90q is not the ID of one job", id)
		}
		if r.nextRow(id) != j.Committed || !bytes.Equal(r.last[id].GetRecordChain(), j.RecordChain) {
			return fmt.Errorf("the ledger of job %s does not end as recorded", id)
		}
		jobs[id] = true
		for _, c := range Checkpoints(j) {
			needed[checkpointName(id, c.Step)], _ = digest.FromBytes(c.Sha256)
		}
	}
	for _, sum := range Sets(r.State) {
		name := manifestsName + sum.String()
		needed[name] = sum
		if names, has := r.files[namesName+sum.String()]; has {
			needed[namesName+sum.String()] = names
		}
		for _, shard := range stored(r.State, sum, r.shards[name]) {
			needed[shardsName+shard.SHA256] = shard.Digest()
		}
	}
	for name, want := range needed {
		if got, has := r.files[name]; !has || got != want {
			return fmt.Errorf("%s is missing, or not as recorded", name)
		}
	}
	return r.to.keep(jobs, needed)
}

// Begins reports whether a file begins as a backup does, in any format.
func Begins(file io.Reader) bool {
	first, err := tar.NewReader(file).Next()
	return err == nil && first.Name == headName
}
