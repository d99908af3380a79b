// Package download downloads one file over HTTP. It resumes after a break, also in a later call,
// and accepts only a file that passes the caller's check.
package download

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"convoy/internal/system/sleep"
)

// MaxTries is the number of attempts without progress before a download fails.
// further is the number of bytes that counts as progress.
const (
	MaxTries = 5
	further  = 1 << 20 // bytes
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

	Client *http.Client  // default: a client that uses the proxy variables
	Pause  time.Duration // before the first retry, doubled before each later one; default 1 s
	Stall  time.Duration // time without data after which a connection counts as lost; default 30 s
}

// Get downloads the file until it is right, and returns its size. Errors of the disk are a
// *fs.PathError. After an error, Part keeps what a later call can continue.
func (f File) Get(ctx context.Context) (size int64, err error) {
	f.Client = cmp.Or(f.Client, &http.Client{})
	f.Pause, f.Stall = cmp.Or(f.Pause, time.Second), cmp.Or(f.Stall, 30*time.Second)
	return (&download{File: f}).run(ctx)
}

// Transient reports whether a request with this status may succeed if it is repeated.
func Transient(status int) bool {
	return status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// download is one call of Get.
type download struct {
	File
	answered bool // the host answered at least once
}

// refused is an error that a retry would not change.
type refused struct{ error }

func (d *download) run(ctx context.Context) (size int64, err error) {
	farthest, pause := d.size(), d.Pause
	begun := farthest > 0 // by an earlier call, perhaps from another host
	for try := 1; ; try++ {
		size, err := d.attempt(ctx)
		if err == nil {
			if err = d.check(); err == nil {
				return size, nil
			}
			// The part that was downloaded earlier may not match the rest.
			// Start again once.
			if removeErr := os.Remove(d.Part); removeErr != nil || !begun {
				return 0, errors.Join(err, removeErr)
			}
			begun, farthest, try = false, 0, 0
		}
		if permanent, is := errors.AsType[refused](err); is && try > 0 {
			return 0, permanent.error
		}
		if ctx.Err() != nil || errors.As(err, new(*fs.PathError)) || d.cutOff(err) {
			return 0, err
		}
		if at := d.size(); at >= farthest+further {
			farthest, try, pause = at, 0, d.Pause
		}
		if try == MaxTries {
			return 0, err
		}
		if d.Trouble != nil {
			d.Trouble(err)
		}
		if !sleep.For(ctx, pause) {
			return 0, ctx.Err()
		}
		pause *= 2
	}
}

// cutOff reports whether the host cannot be reached at all. A retry would then
// only delay the error that the user must act on.
func (d *download) cutOff(err error) bool {
	dial, is := errors.AsType[*net.OpError](err)
	return errors.As(err, new(*tls.CertificateVerificationError)) || !d.answered && is && dial.Op != "read"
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
	d.answered = true
	defer func() { err = errors.Join(err, response.Body.Close()) }()
	at := int64(0)
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusPartialContent:
		if _, err := fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-", &at); err != nil || at > have {
			return 0, refused{errors.New("its answer has no valid Content-Range")}
		}
	case http.StatusRequestedRangeNotSatisfiable: // the part has all bytes of the file, or too many
		return have, nil
	default:
		if Transient(response.StatusCode) {
			return 0, errors.New(response.Status)
		}
		return 0, refused{errors.New(response.Status)}
	}
	out, err := os.OpenFile(d.Part, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	total := int64(0)
	if response.ContentLength > 0 {
		total = at + response.ContentLength
	}
	size, err = d.copy(ctx, out, response.Body, at, total, stalled)
	if err == nil {
		err = out.Truncate(size)
	}
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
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
		err = failed.Err // the caller's error contains the address
	}
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	return response, err
}

// copy writes what arrives to out, starting at position at, and returns the end
// position.
func (d *download) copy(ctx context.Context, out *os.File, in io.Reader, at, total int64, stalled *time.Timer) (int64, error) {
	limit := 2*d.Bytes + 1<<20 // allow for other compression, but not for an endless file
	buffer := make([]byte, 256<<10)
	for {
		n, err := in.Read(buffer)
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
		switch {
		case ctx.Err() != nil:
			return at, ctx.Err()
		case at > limit:
			return at, refused{fmt.Errorf("it sends more than %d bytes, the published file has %d", limit, d.Bytes)}
		case err == io.EOF:
			return at, nil
		case err != nil:
			return at, err
		}
	}
}

// check compares the digest of the downloaded file with the published one.
func (d *download) check() error {
	if d.Right(d.Part) {
		return nil
	}
	var start [1]byte
	if f, err := os.Open(d.Part); err == nil {
		_, _ = f.Read(start[:]) // start stays 0 if the file is empty
		if err := f.Close(); err != nil {
			return err
		}
	}
	if start[0] == '<' {
		return refused{errors.New("the server sent a web page instead of the file, as networks do that want you to log in")}
	}
	return refused{errors.New("the download is not the published file: its digest differs")}
}
