// Package download downloads one file over HTTP. It resumes after a break, also in a later call,
// and accepts only a file that passes the caller's check. It also has the advice on proxies and
// certificates for Convoy's other HTTP requests.
package download

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// File is a file to download.
type File struct {
	From  *url.URL
	Part  string // the file to write to; what it holds is taken as the beginning
	Bytes int64  // as published; twice as many are accepted
	// Right reports whether a complete download has the published digest.
	Right func(path string) bool
	// Progress may be nil. total is 0 if the server does not announce it.
	Progress func(done, total int64)
	// Trouble receives the reason for each retry. It may be nil.
	Trouble func(why error)
	// Reached says that the host has answered before. Otherwise a failure to connect is not retried.
	Reached bool

	Client *http.Client  // default: a client that uses the proxy variables
	Pause  time.Duration // see Retries
	Stall  time.Duration // time without data after which a connection counts as lost; default 30 s
}

// Get downloads the file until it is right, and returns its size. Errors of the disk are a
// *fs.PathError. After an error, Part keeps what a later call can continue.
func (f File) Get(ctx context.Context) (size int64, err error) {
	f.Client = cmp.Or(f.Client, &http.Client{Transport: Transport})
	f.Stall = cmp.Or(f.Stall, 30*time.Second)
	return (&download{f}).run(ctx)
}

// These are the errors for a complete download that is not File.Right.
var (
	ErrDiffers = errors.New("the download is not the published file: its digest differs")
	ErrWebPage = errors.New("the server sent a web page instead of the file, as networks do that want you to log in")
)

// errRange means that a server cannot continue the part.
var errRange = errors.New("its answer has no valid Content-Range")

// download is one call of Get.
type download struct{ File }

func (d *download) run(ctx context.Context) (size int64, err error) {
	retries := Retries{Pause: d.Pause, Trouble: d.Trouble}
	farthest, restarted := d.size(), false
	for {
		continues := d.size() > 0
		if size, err = d.attempt(ctx); err == nil {
			err = d.check()
		}
		switch {
		case err == nil:
			return size, nil
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case errors.As(err, new(*fs.PathError)), !d.Reached && NoConnection(err):
			return 0, err
		case !errors.As(err, new(*Failure)): // the content is wrong, perhaps only that of an earlier attempt
			if err := os.Remove(d.Part); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return 0, err
			}
			if !continues || restarted {
				return 0, err
			}
			farthest, restarted = 0, true
			continue
		case d.size() > farthest:
			farthest, retries.failed = d.size(), 0
		}
		if !retries.Wait(ctx, err) {
			return 0, cmp.Or(ctx.Err(), err)
		}
	}
}

// size returns the number of bytes downloaded so far.
func (d *download) size() int64 {
	info, err := os.Stat(d.Part)
	if err != nil {
		return 0
	}
	return info.Size()
}

// attempt requests the rest of the file and writes what arrives. It writes each
// byte at its own position in the file. So a server that sends the whole file
// again, or a second process, writes the same bytes.
func (d *download) attempt(ctx context.Context) (size int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(d.Stall, func() { cancel(fmt.Errorf("no answer for %v", d.Stall)) })
	defer stalled.Stop()

	have := d.size()
	response, err := d.ask(ctx, have)
	if err != nil {
		return 0, err
	}
	d.Reached = true
	defer func() { err = errors.Join(err, response.Body.Close()) }()
	at := int64(0)
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusPartialContent:
		if _, err := fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-", &at); err != nil || at < 0 || at > have {
			return 0, errRange
		}
	case http.StatusRequestedRangeNotSatisfiable: // the part has all bytes of the file, or too many
		return have, nil
	default:
		return 0, Refusal(response)
	}
	out, err := os.OpenFile(d.Part, os.O_CREATE|os.O_WRONLY, 0o666)
	if err != nil {
		return 0, err
	}
	size, err = d.copy(ctx, out, response, at, stalled)
	if err == nil {
		err = out.Truncate(size)
	}
	return size, errors.Join(err, out.Close())
}

// ask requests the bytes from position have.
func (d *download) ask(ctx context.Context, have int64) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.From.String(), nil)
	if err != nil {
		return nil, err
	}
	// Ask for the file unchanged: compression on the way would shift the
	// positions.
	request.Header.Set("Accept-Encoding", "identity")
	request.Header.Set("User-Agent", "convoy")
	if have > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", have))
	}
	response, err := d.Client.Do(request)
	if failed, is := errors.AsType[*url.Error](err); is {
		host := d.From.Host
		if last, err := url.Parse(failed.URL); err == nil { // only its host, because it may be signed
			host = cmp.Or(last.Host, host)
		}
		return nil, &Failure{Host: host, Err: cmp.Or(context.Cause(ctx), failed.Err)}
	}
	return response, err
}

// copy writes what arrives to out, starting at position at, and returns the end
// position.
func (d *download) copy(ctx context.Context, out *os.File, from *http.Response, at int64, stalled *time.Timer) (int64, error) {
	total := int64(0)
	if from.ContentLength > 0 {
		total = at + from.ContentLength
	}
	limit := 2*d.Bytes + 1<<20 // allow for other compression, but not for an endless file
	buffer := make([]byte, 256<<10)
	for {
		n, err := from.Body.Read(buffer)
		stalled.Reset(d.Stall)
		if n > 0 {
			if _, err := out.WriteAt(buffer[:n], at); err != nil {
				return at, err
			}
			at += int64(n)
			if d.Progress != nil {
				d.Progress(at, total)
			}
		}
		switch err = cmp.Or(context.Cause(ctx), err); {
		case at > limit:
			return at, fmt.Errorf("it sends more than %d bytes, the published file has %d", limit, d.Bytes)
		case err == io.EOF:
			return at, nil
		case err != nil:
			return at, &Failure{Host: from.Request.URL.Host, Err: err}
		}
	}
}

// check compares the digest of the downloaded file with the published one.
func (d *download) check() error {
	switch {
	case d.Right(d.Part):
		return nil
	case IsWebPage(d.Part):
		return ErrWebPage
	}
	return ErrDiffers
}

// IsWebPage reports whether a file is text that begins with a tag.
func IsWebPage(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	start, err := io.ReadAll(io.LimitReader(f, 512))
	text := strings.TrimLeft(string(start), "\ufeff \t\r\n")
	return errors.Join(err, f.Close()) == nil && strings.HasPrefix(text, "<") && !strings.ContainsRune(text, 0)
}
