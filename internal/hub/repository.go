package hub

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"convoy/internal/system/disk"
	"convoy/internal/system/download"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
)

const (
	mainBranch = "main"
	maxWeights = 4 << 30 // bytes
)

// repository is one commit of a repository.
type repository struct {
	*Hub
	cache
	name, revision, commit string
	sha256                 string            // that the weights must have; "" if they are not pinned
	away                   error             // why the server is asked again only for files that the cache lacks
	answers                map[string]answer // by commit and file, so that a job sees one state of the server
}

// answer is what the server has said about a file: its entry, or an absence.
type answer struct {
	entry
	err error
}

// Open finds the commit that a name means. It asks the server unless the name has a commit that
// is in the cache, and takes the cache's commit if the server gives none.
func (h *Hub) Open(ctx context.Context, name string) (*Model, error) {
	if !IsName(name) {
		return nil, fmt.Errorf("%q is not a repository: write ORG/NAME or ORG/NAME@REVISION", clip(name))
	}
	r := &repository{Hub: h, answers: map[string]answer{}}
	r.name, r.revision, _ = strings.Cut(name, "@")
	r.revision, r.cache = cmp.Or(r.revision, mainBranch), cacheOf(h.Cache, r.name)
	m := &Model{Name: r.name, files: r}
	m.pinAt(name)
	r.sha256 = m.pinned.Pretrained.SHA256
	err := r.resolve(ctx, r.sha256 == "" || !isFile(r.blob(r.sha256)) || r.commitOf(mainBranch) == "")
	if err != nil && r.sha256 != "" { // a mirror may have commits of its own, and a history can be rewritten
		r.revision = mainBranch
		if r.resolve(ctx, r.away == nil) == nil {
			err = nil
		}
	}
	if refusal, is := errors.AsType[*download.Failure](err); is && m.isPinned() && !errors.Is(err, failure.ErrUnreachable) {
		err = r.unreachable(refusal.Host, refusal) // these weights are public, and the user has not typed their name
	}
	if err != nil {
		return nil, r.explain(err)
	}
	m.Address = name
	if r.sha256 == "" {
		m.Address = r.name + "@" + r.commit
		m.pinAt(m.Address) // the cache has no config.json of a commit that was downloaded as pinned weights
	}
	return m, nil
}

// explain adds context to an error.
func (r *repository) explain(err error) error {
	if errors.Is(err, failure.ErrUnreachable) {
		return fmt.Errorf("%s is not complete in the cache %s, and %w; for a machine without internet, fill a shared or copied cache from another one with `%s`",
			r.name, platform.Quote(r.Cache), err, r.FetchCommand)
	}
	return fmt.Errorf("%s: %w", r.name, err)
}

// resolve sets the commit. It does not insist if the cache has one.
func (r *repository) resolve(ctx context.Context, insist bool) (err error) {
	cached := r.commitOf(r.revision)
	r.commit = cached
	if cached == r.revision {
		return nil
	}
	files := append([]string{configFile}, weightFiles...)
	if r.sha256 != "" {
		files = []string{safetensorsFile}
	}
	for _, file := range files {
		var e entry
		e, err = r.ask(ctx, r.revision, file, insist && cached == "")
		var absent absence
		if errors.As(err, &absent) {
			e.commit = absent.commit
		}
		if e.commit != "" {
			r.commit = e.commit
			return nil
		}
		if absent.error == nil {
			break
		}
	}
	if cached == "" || ctx.Err() != nil {
		return err
	}
	if !r.Offline && r.sha256 == "" {
		r.Note(fmt.Sprintf("%s does not say which commit of %s is the newest: the job takes the one in the cache", r.Endpoint.Host, r.name))
	}
	return nil
}

// ask is stat with a memory. Unless it insists, it waits for a silent server only once.
func (r *repository) ask(ctx context.Context, revision, file string, insist bool) (entry, error) {
	if a, ok := r.answers[revision+file]; ok {
		return a.entry, a.err
	}
	if r.away != nil && !insist {
		return entry{}, r.away
	}
	address := r.address(r.name, revision, file)
	e, err := r.stat(ctx, address, insist)
	// A plain 404 may be a proxy's passing failure, and the job would go on with other settings.
	if unconfirmed(err) && insist && r.commit != "" && (file == configFile || file == preprocessorFile) && sleep.For(ctx, cmp.Or(r.Pause, time.Second)) {
		e, err = r.stat(ctx, address, insist)
	}
	switch {
	case errors.Is(err, failure.ErrUnreachable):
		r.away = err
	case err == nil, errors.Is(err, errAbsent) && revision == r.commit:
		r.answers[cmp.Or(e.commit, revision)+file] = answer{e, err}
	}
	return e, cmp.Or(ctx.Err(), err)
}

// unconfirmed reports whether err is an absence that the server does not state for one file of a
// commit.
func unconfirmed(err error) bool {
	a, is := errors.AsType[absence](err)
	return is && a.commit == ""
}

// cachedWeights returns the index of the first of weightFiles that the cache has, or -1.
func (r *repository) cachedWeights() int {
	return slices.IndexFunc(weightFiles, func(name string) bool { return isFile(r.snapshot(r.commit, name)) })
}

func (r *repository) small(ctx context.Context, name string) (string, error) {
	return r.file(ctx, name, maxSmall, "")
}

func (r *repository) weights(ctx context.Context) (path string, err error) {
	names := weightFiles
	if r.sha256 != "" {
		names = []string{safetensorsFile}
	} else if i := r.cachedWeights(); i >= 0 {
		names = names[i:]
	}
	for _, name := range names {
		if path, err = r.file(ctx, name, maxWeights, r.sha256); !errors.Is(err, errAbsent) {
			break
		}
	}
	if err == nil { // only a complete commit may replace the one that serves without a network
		r.remember(r.revision, r.commit)
	}
	if err == nil && r.sha256 != "" && r.commitOf(mainBranch) == "" { // so the plain name works without a network too
		r.remember(mainBranch, r.commit)
	}
	return path, err
}

// file returns the path of a checked file in the cache. It downloads a file that is missing or
// damaged. pinned is the digest that it must have, or "" for the one that the server gives.
func (r *repository) file(ctx context.Context, name string, most int64, pinned string) (string, error) {
	path := r.snapshot(r.commit, name)
	tag := cmp.Or(pinned, r.tagOf(path))
	if tag != "" && hasTag(path, tag) {
		return path, nil
	}
	there, exists := isFile(path), pinned != ""
	copied := there && tag == "" // without a link, the cache has no digest of it
	marked := !exists && isFile(r.absent(r.commit, name))
	e, err := r.ask(ctx, r.commit, name, !copied && !marked && (name != cardFile || r.cachedWeights() < 0))
	if err == nil {
		_ = os.Remove(r.absent(r.commit, name)) // a mark that stays counts only without the server
	}
	e.tag = cmp.Or(pinned, e.tag)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case copied && (err != nil || e.describes(name, path)):
		return path, nil
	case there && errors.Is(err, errAbsent): // the caller must not go on without the file
		return "", fmt.Errorf("%s is damaged, and cannot be downloaded again: %v", platform.Quote(path), err)
	case there && err != nil:
		return "", fmt.Errorf("%s is damaged, and cannot be downloaded again: %w", platform.Quote(path), err)
	case exists && errors.Is(err, errAbsent):
		return "", r.explain(r.unreachable(r.Endpoint.Host, fmt.Errorf("it does not find %s, which the model has", name)))
	case marked && err != nil, unconfirmed(err):
		return "", errAbsent
	case errors.Is(err, errAbsent):
		r.markAbsent(r.commit, name)
		return "", errAbsent
	case err != nil:
		return "", r.explain(err)
	case e.bytes > most:
		return "", fmt.Errorf("%s of %s has %s, and the limit is %s: name another model", name, r.name, host.Bytes(e.bytes), host.Bytes(most))
	case there:
		r.Note(fmt.Sprintf("%s is damaged: downloading it again", platform.Quote(path)))
	}
	err = r.download(ctx, r.fileOf(name, e, most), e, name)
	if pinned != "" && errors.Is(err, download.ErrDiffers) {
		return "", fmt.Errorf("%s at %s is not the pinned file, its digest differs: check HF_ENDPOINT, or take this file with model.weights=%[1]s", r.name, r.Endpoint.Host)
	}
	return path, r.classify(ctx, name, err)
}

// fileOf describes the download of a file of at most that many bytes.
func (r *repository) fileOf(name string, e entry, most int64) download.File {
	d := download.File{
		From: r.address(r.name, r.commit, name), Part: r.blob(e.key(name)) + ".incomplete", Bytes: cmp.Or(e.bytes, most/2),
		Right: e.checker(name), Trouble: r.trouble, Reached: true,
		Client: &http.Client{Transport: r.Hub}, Pause: r.Pause, Stall: r.Stall,
	}
	if most == maxWeights {
		d.Progress = r.Progress
	}
	return d
}

// errNoRoom means that a download would not fit the disk.
var errNoRoom = errors.New("no room")

// download makes the entry's blob unless it exists, and links the named file to it.
func (r *repository) download(ctx context.Context, d download.File, e entry, name string) error {
	path, tag := r.snapshot(r.commit, name), e.key(name)
	unlock, err := r.lock(tag)
	if errors.Is(err, platform.ErrLocked) {
		r.Note(fmt.Sprintf("waiting for another process that downloads %s", r.name))
	}
	for errors.Is(err, platform.ErrLocked) {
		if !sleep.For(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
		unlock, err = r.lock(tag)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if e.describes(name, path) && (e.hasDigest() || hasTag(path, r.tagOf(path))) { // the other process has downloaded it
		return nil
	}
	if hasTag(r.blob(tag), tag) {
		return r.link(tag, path)
	}
	if space, err := disk.Measure(r.dir); err == nil && space.Free+disk.Size(d.Part) < e.bytes {
		return errNoRoom
	}
	if EndsAsWeights(name) && e.bytes > 0 {
		r.Note(fmt.Sprintf("downloading the weights of %s, %s, from %s", r.name, host.Bytes(e.bytes), r.Endpoint.Host))
	}
	if _, err = d.Get(ctx); errors.Is(err, download.ErrDiffers) { // see entry.checker
		_, err = d.Get(ctx)
	}
	if err == nil && !e.hasDigest() { // a blob's name shows later damage
		tag, err = sumOf(d.Part, sha256.New(), "")
	}
	if err != nil {
		return err
	}
	if err := rename(d.Part, r.blob(tag)); err != nil {
		return err
	}
	return r.link(tag, path)
}

// classify gives the error of a download its kind and its remedy.
func (r *repository) classify(ctx context.Context, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case platform.Full(err) || errors.Is(err, errNoRoom):
		return failure.Mark(fmt.Errorf("the disk of %s has no room for %s of %s: free some space, or name another folder with HF_HUB_CACHE", platform.Quote(r.Cache), name, r.name), failure.ErrDiskFull)
	case errors.As(err, new(*fs.PathError)):
		return fmt.Errorf("the cache of downloads cannot be written (%w): name another folder with HF_HUB_CACHE", err)
	}
	err = fmt.Errorf("%s: %w", name, err)
	advised := r.advise(err)
	if f, is := errors.AsType[*download.Failure](err); is && errors.Is(advised, errAbsent) { // the server has just described it
		advised = r.unreachable(f.Host, err)
	}
	return r.explain(advised)
}
