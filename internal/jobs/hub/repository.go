package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"convoy/internal/system/disk"
	"convoy/internal/system/download"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/models/zoo"
)

const (
	mainBranch = "main"
	maxWeights = 4 << 30 // bytes
	word       = `\w(?:[\w.-]{0,94}\w)?`
)

// namePattern matches ORG/NAME[@REVISION]. No part of it can lead out of the cache.
var namePattern = regexp.MustCompile(`^(` + word + `/` + word + `)(?:@(` + word + `(?:/` + word + `){0,3}))?$`)

// fileEndings end the names of files that people may take for weights.
var fileEndings = append([]string{".tar", ".gz", ".zip", ".onnx", ".h5", ".keras", ".npz", ".pkl", ".params", ".json", ".yaml"}, weightEndings...)

// IsName reports whether name has the form ORG/NAME[@REVISION]. Without a revision, it must not end
// in a file extension.
func IsName(name string) bool {
	parts := namePattern.FindStringSubmatch(name)
	return parts != nil && !strings.Contains(name, "--") && !strings.Contains(name, "..") &&
		(parts[2] != "" || !slices.Contains(fileEndings, strings.ToLower(path.Ext(name))))
}

// repository is one commit of a repository.
type repository struct {
	*Hub
	cache
	name, revision, commit string
	sha256                 string // that the weights must have; "" if they are not pinned
	away                   error  // why the server is not asked again
}

// Open finds the commit that a name means. It asks the server unless the name has a commit that
// is in the cache, and takes the cache's commit if the server gives none.
func (h *Hub) Open(ctx context.Context, name string) (*Model, error) {
	if !IsName(name) {
		return nil, fmt.Errorf("%q is not a repository: write ORG/NAME or ORG/NAME@REVISION", clip(name))
	}
	r := &repository{Hub: h}
	r.name, r.revision, _ = strings.Cut(name, "@")
	r.revision, r.cache = cmp.Or(r.revision, mainBranch), cacheOf(h.Cache, r.name)
	m := &Model{Name: r.name, files: r}
	for _, known := range zoo.All {
		if pin := known.Pretrained; pin.Address() == name {
			r.sha256, m.licence = pin.SHA256, pin.Licence
		}
	}
	err := r.resolve(ctx)
	if err != nil && r.sha256 != "" { // a mirror may have commits of its own, and a history can be rewritten
		r.revision = mainBranch
		if r.resolve(ctx) == nil {
			err = nil
		}
	}
	if err != nil {
		return nil, r.explain(err)
	}
	m.Address = r.name + "@" + r.commit
	return m, nil
}

// explain adds context to an error.
func (r *repository) explain(err error) error {
	if errors.Is(err, failure.ErrUnreachable) {
		return fmt.Errorf("%s is not complete in the cache %s, and %w", r.name, platform.Quote(r.Cache), err)
	}
	return fmt.Errorf("%s: %w", r.name, err)
}

// resolve sets the commit.
func (r *repository) resolve(ctx context.Context) (err error) {
	cached := r.commitOf(r.revision)
	r.commit = cached
	if cached == r.revision {
		return nil
	}
	for _, file := range append([]string{configFile}, weightFiles...) {
		var e entry
		e, err = r.ask(ctx, r.revision, file)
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

// ask is stat, but waits for a silent server only once.
func (r *repository) ask(ctx context.Context, revision, file string) (entry, error) {
	if r.away != nil {
		return entry{}, r.away
	}
	e, err := r.stat(ctx, r.address(r.name, revision, file))
	if errors.Is(err, failure.ErrUnreachable) {
		r.away = err
	}
	return e, err
}

func (r *repository) small(ctx context.Context, name string) (string, error) {
	return r.file(ctx, name, maxSmall, "")
}

func (r *repository) weights(ctx context.Context) (path string, err error) {
	names := weightFiles
	if r.sha256 != "" {
		names = []string{safetensorsFile}
	} else if i := slices.IndexFunc(names, func(name string) bool { return isFile(r.snapshot(r.commit, name)) }); i >= 0 {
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
	switch {
	case tag != "" && hasTag(path, tag):
		return path, nil
	case isFile(r.absent(r.commit, name)):
		return "", errAbsent
	}
	e, err := r.ask(ctx, r.commit, name)
	there := isFile(path)
	switch {
	case there && tag == "" && (err != nil || hasTag(path, e.tag)): // a copy without a link has no digest in the cache
		return path, ctx.Err()
	case there && err != nil:
		return "", fmt.Errorf("%s is damaged, and cannot be downloaded again: %v", platform.Quote(path), err)
	case errors.Is(err, errAbsent):
		r.markAbsent(r.commit, name)
		return "", errAbsent
	case err != nil:
		return "", r.explain(err)
	case pinned != "" && e.tag != pinned:
		return "", fmt.Errorf("%s at %s is not the pinned file, its digest differs: check HF_ENDPOINT, or take this file with model.weights=%[1]s", r.name, r.Endpoint.Host)
	case e.bytes > most:
		return "", fmt.Errorf("%s of %s has %s, and the limit is %s: name another model", name, r.name, host.Bytes(e.bytes), host.Bytes(most))
	case there:
		r.Note(fmt.Sprintf("%s is damaged: downloading it again", platform.Quote(path)))
	}
	return path, r.classify(ctx, name, r.download(ctx, r.fileOf(name, e, most), e, path))
}

// fileOf describes the download of a file of at most that many bytes.
func (r *repository) fileOf(name string, e entry, most int64) download.File {
	d := download.File{
		From: r.address(r.name, r.commit, name), Part: r.blob(e.tag) + ".incomplete", Bytes: cmp.Or(e.bytes, most/2),
		Right:   func(path string) bool { return hasTag(path, e.tag) },
		Trouble: func(why error) { r.Note(fmt.Sprintf("%s of %s: %v: trying again", name, r.name, why)) },
		Client:  &http.Client{Transport: r.Hub}, Pause: r.Pause, Stall: r.Stall,
	}
	if most == maxWeights {
		d.Progress = r.Progress
	}
	return d
}

// errNoRoom means that a download would not fit the disk.
var errNoRoom = errors.New("no room")

// download makes the entry's blob unless it exists, and links path to it.
func (r *repository) download(ctx context.Context, d download.File, e entry, path string) error {
	unlock, err := r.lock(e.tag)
	if errors.Is(err, platform.ErrLocked) {
		r.Note(fmt.Sprintf("waiting for another process that downloads %s", r.name))
	}
	for errors.Is(err, platform.ErrLocked) {
		if !sleep.For(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
		unlock, err = r.lock(e.tag)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if hasTag(path, e.tag) { // the other process has downloaded it
		return nil
	}
	if !hasTag(r.blob(e.tag), e.tag) {
		if space, err := disk.Measure(r.dir); err == nil && space.Free+disk.Size(d.Part) < e.bytes {
			return errNoRoom
		}
		if _, err := d.Get(ctx); err != nil {
			return err
		}
		if err := rename(d.Part, r.blob(e.tag)); err != nil {
			return err
		}
	}
	return r.link(e.tag, path)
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
	return r.explain(r.unreachable(fmt.Errorf("%s: %w", name, err)))
}
