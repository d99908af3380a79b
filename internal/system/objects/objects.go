// Package objects reads and writes objects in S3 and compatible stores, through aws-sdk-go-v2.
//
// It takes credentials, region and endpoint from the usual AWS_* variables and profiles. Requests
// are repeated while the server is away. An error names its cause and a remedy, and never holds
// credentials or the server's own words, which may quote them.
package objects

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Object is one version of an object.
type Object struct {
	Address
	Size     int64
	ETag     string // without quotes; "" accepts every version
	Modified time.Time
}

func etag(header *string) string {
	return strings.Trim(strings.TrimPrefix(aws.ToString(header), "W/"), `"`)
}

// List returns all objects in a folder and below it, in the server's order.
func (c *Client) List(ctx context.Context, folder Address) ([]Object, error) {
	var all []Object
	in := s3.ListObjectsV2Input{Bucket: &folder.Bucket, Prefix: new(folder.Prefix()), EncodingType: "url"}
	for {
		var page *s3.ListObjectsV2Output
		err := c.do(ctx, "list", folder, func(a attempt) (err error) {
			page, err = c.s3.ListObjectsV2(a.ctx, &in, a.options)
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			key := listedKey(aws.ToString(o.Key), page.EncodingType != "")
			all = append(all, Object{Address{folder.Bucket, key}, aws.ToInt64(o.Size), etag(o.ETag), aws.ToTime(o.LastModified)})
		}
		if !aws.ToBool(page.IsTruncated) {
			return all, nil
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(in.ContinuationToken) {
			return nil, fail(ErrRefused, folder, "the server's list breaks off after %d objects: use a server that supports ListObjectsV2", len(all))
		}
		in.ContinuationToken = page.NextContinuationToken
	}
}

// listedKey decodes a key. Lists are requested URL-encoded, because XML cannot hold every character,
// but not all servers comply.
func listedKey(key string, encoded bool) string {
	if plain, err := url.QueryUnescape(key); encoded && err == nil {
		return plain
	}
	return key
}

// Stat describes the current version of an object.
func (c *Client) Stat(ctx context.Context, at Address) (o Object, err error) {
	err = c.do(ctx, "read", at, func(a attempt) error {
		// The answer to HEAD has no body, so it would not say why it refuses.
		out, err := c.s3.GetObject(a.ctx, &s3.GetObjectInput{Bucket: &at.Bucket, Key: &at.Key}, a.options)
		if err != nil {
			return err
		}
		o = Object{at, aws.ToInt64(out.ContentLength), etag(out.ETag), aws.ToTime(out.LastModified)}
		return out.Body.Close()
	})
	return o, err
}

// Read returns the content of an object, which may have at most limit bytes.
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

// ReadAt fills p with the bytes of o from offset on. It does not use o.Size. The error is ErrChanged
// if the object is shorter, or if o has an ETag and the object has another.
func (c *Client) ReadAt(ctx context.Context, o Object, p []byte, offset int64) error {
	if len(p) == 0 {
		return nil
	}
	return c.do(ctx, "read", o.Address, func(a attempt) error {
		span := fmt.Sprintf("%d-%d", offset, offset+int64(len(p))-1)
		in := s3.GetObjectInput{Bucket: &o.Bucket, Key: &o.Key, Range: new("bytes=" + span)}
		if o.ETag != "" {
			in.IfMatch = new(`"` + o.ETag + `"`)
		}
		out, err := c.s3.GetObject(a.ctx, &in, a.options)
		if err != nil {
			return err
		}
		switch sent := etag(out.ETag); {
		case o.ETag != "" && sent != "" && sent != o.ETag: // not all servers heed If-Match
			err = changed(o.Address)
		case out.ContentRange == nil && offset > 0:
			err = fail(ErrRefused, o.Address, "the server does not send parts of objects: use one that supports Range, or copy the data to a folder")
		case out.ContentRange != nil && !strings.HasPrefix(*out.ContentRange, "bytes "+span+"/"),
			out.ContentLength != nil && *out.ContentLength < int64(len(p)):
			err = changed(o.Address)
		default:
			_, err = io.ReadFull(watched{out.Body, a.alive}, p)
		}
		return errors.Join(err, out.Body.Close())
	})
}

// Delete removes an object, if it exists.
func (c *Client) Delete(ctx context.Context, at Address) error {
	return c.do(ctx, "delete", at, func(a attempt) error {
		_, err := c.s3.DeleteObject(a.ctx, &s3.DeleteObjectInput{Bucket: &at.Bucket, Key: &at.Key}, a.options)
		return err
	})
}

// Put creates or replaces an object. Readers see all of the content or none of it.
func (c *Client) Put(ctx context.Context, at Address, content []byte) error {
	sum := md5.Sum(content) // the one checksum that all servers verify
	return c.do(ctx, "write", at, func(a attempt) error {
		r := bytes.NewReader(content)
		body := struct {
			io.Reader
			io.Seeker
		}{watched{r, a.alive}, r}
		_, err := c.s3.PutObject(a.ctx, &s3.PutObjectInput{
			Bucket: &at.Bucket, Key: &at.Key, Body: body, ContentMD5: new(base64.StdEncoding.EncodeToString(sum[:])),
		}, a.options)
		return err
	})
}
