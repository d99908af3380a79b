package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Stat describes the current version of an object.
func (c *Client) Stat(ctx context.Context, at Address) (o Object, err error) {
	err = c.do(ctx, "read", at, func(a attempt) error {
		// The answer to HEAD has no body, so it would not say why it refuses.
		in := s3.GetObjectInput{Bucket: &at.Bucket, Key: &at.Key}
		out, err := c.s3.GetObject(a.ctx, &in, a.options)
		if err == nil && out.ContentLength == nil { // the server converts it, or a proxy sends it in chunks
			_ = out.Body.Close() // it is not needed
			in.Range = new("bytes=0-0")
			out, err = c.s3.GetObject(a.ctx, &in, a.options, acceptGzip)
		}
		if err != nil {
			return err
		}
		if o = (Object{at, sizeOf(out), etag(out.ETag), aws.ToTime(out.LastModified)}); o.Size < 0 {
			err = fail(ErrRefused, at, "the server does not tell the object's size: %s", storePlainly)
		}
		return errors.Join(err, out.Body.Close())
	})
	return o, err
}

// sizeOf returns the size of the whole object according to an answer, or -1.
func sizeOf(out *s3.GetObjectOutput) int64 {
	if out.ContentRange != nil {
		_, total, _ := strings.Cut(*out.ContentRange, "/")
		if size, err := strconv.ParseInt(total, 10, 64); err == nil {
			return size
		}
	} else if out.ContentLength != nil {
		return *out.ContentLength
	}
	return -1
}

// Read returns the content of an object, which may have at most limit bytes. The caller must verify it.
func (c *Client) Read(ctx context.Context, at Address, limit int64) (content []byte, err error) {
	err = c.do(ctx, "read", at, func(a attempt) error {
		out, err := c.s3.GetObject(a.ctx, &s3.GetObjectInput{Bucket: &at.Bucket, Key: &at.Key}, a.options)
		if err != nil {
			return err
		}
		content, err = io.ReadAll(io.LimitReader(watched{out.Body, a.alive}, limit+1))
		if err == nil && int64(len(content)) > limit {
			err = fail(ErrRefused, at, "the object has more than the %d bytes that are expected: check the address", limit)
		}
		return errors.Join(err, out.Body.Close())
	})
	if err != nil {
		return nil, err
	}
	return content, nil
}

const storePlainly = "store the object without a Content-Encoding, or copy the data to a folder"

// These say that an answer is not the part that was asked for.
var (
	errOtherSize = errors.New("another size")
	errNoRange   = errors.New("no range")
)

// ReadAt fills p with the stored bytes of o from offset on, and returns the object's Content-Encoding.
// The error is ErrChanged if the object is too short, or if o has an ETag or a Size and the answer has
// another.
func (c *Client) ReadAt(ctx context.Context, o Object, p []byte, offset int64) (encoding string, err error) {
	if len(p) == 0 {
		return "", nil
	}
	err = c.do(ctx, "read", o.Address, func(a attempt) error {
		in := s3.GetObjectInput{Bucket: &o.Bucket, Key: &o.Key, Range: new("bytes=" + span(p, offset))}
		if o.ETag != "" {
			in.IfMatch = new(`"` + o.ETag + `"`)
		}
		get := func(options ...func(*s3.Options)) error {
			out, err := c.s3.GetObject(a.ctx, &in, options...)
			if err != nil {
				return err
			}
			encoding = aws.ToString(out.ContentEncoding)
			return errors.Join(o.receive(out, watched{out.Body, a.alive}, p, offset), out.Body.Close())
		}
		err := get(a.options)
		if o.Size > 0 && (errors.Is(err, errOtherSize) || errors.Is(err, errNoRange)) {
			err = get(a.options, acceptGzip)
		}
		switch {
		case errors.Is(err, errNoRange):
			return fail(ErrRefused, o.Address, "the server does not send parts of this object: use a server that supports Range, %s", storePlainly)
		case errors.Is(err, errOtherSize) && o.Size > 0:
			return fail(ErrChanged, o.Address, "the server does not send the %d bytes that it has listed: if the object changed, start again when nothing writes there; if the server or a proxy converts it, %s", o.Size, storePlainly)
		case errors.Is(err, errOtherSize):
			return changed(o.Address)
		}
		return err
	})
	return encoding, err
}

func span(p []byte, offset int64) string {
	return fmt.Sprintf("%d-%d", offset, offset+int64(len(p))-1)
}

// receive checks that an answer has the requested part of o, and reads it.
func (o Object) receive(out *s3.GetObjectOutput, body io.Reader, p []byte, offset int64) error {
	sent, size, length := etag(out.ETag), sizeOf(out), int64(len(p))
	isPart := out.ContentRange != nil // otherwise the server ignores Range
	bodyEnds := isPart || o.Size == length
	switch {
	case o.ETag != "" && sent != "" && sent != o.ETag: // not all servers heed If-Match
		return changed(o.Address)
	case o.Size > 0 && size >= 0 && size != o.Size:
		return errOtherSize
	case isPart && !strings.HasPrefix(*out.ContentRange, "bytes "+span(p, offset)+"/"):
		return errOtherSize
	case !isPart && offset > 0:
		return errNoRange
	case !bodyEnds && o.Size > 0 && size < 0: // nothing shows that the body is the listed object
		return errNoRange
	}
	// Unlike io.ReadFull, this tells a short body from a lost connection, which is worth repeating.
	for n := 0; n < len(p); {
		read, err := body.Read(p[n:])
		if n += read; err == io.EOF && n < len(p) {
			return errOtherSize
		} else if err != nil && err != io.EOF {
			return err
		}
	}
	if !bodyEnds {
		return nil
	}
	more, err := io.Copy(io.Discard, io.LimitReader(body, 1))
	if more > 0 {
		return errOtherSize
	}
	return err
}
