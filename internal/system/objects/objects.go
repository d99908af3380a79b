// Package objects reads and writes objects in S3 and compatible stores, through aws-sdk-go-v2.
//
// It takes credentials, region and endpoint from the usual AWS_* variables and profiles. Requests
// are repeated while the server is away, and temporary credentials are renewed. An error names its cause
// and a remedy, and never holds credentials or the server's own words, which may quote them.
package objects

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Object is one version of an object.
type Object struct {
	Address
	Size     int64  // as stored; for ReadAt, 0 accepts every size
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
			if err == nil && a.untriedHost && page.Name == nil && page.IsTruncated == nil && page.Contents == nil {
				// A server that ignores the host's name has listed its buckets.
				return fail(ErrRefused, folder, "%s does not take the bucket from the host's name: set the profile's addressing_style to path", c.server)
			}
			if err == nil && !isWhole(page) {
				return fail(ErrUnreachable, folder, "%s sends an incomplete list of the objects", c.server)
			}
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

// isWhole reports whether a response is a complete page of a list. The status 200 is sent before the body, which may then
// be empty, cut off, or a proxy's web page.
func isWhole(page *s3.ListObjectsV2Output) bool {
	if page.IsTruncated == nil || len(page.Contents)+len(page.CommonPrefixes) < int(aws.ToInt32(page.KeyCount)) {
		return false
	}
	return !slices.ContainsFunc(page.Contents, func(o types.Object) bool { return o.Key == nil })
}

// listedKey decodes a key. Lists are requested URL-encoded, because XML cannot hold every character,
// but not all servers comply.
func listedKey(key string, encoded bool) string {
	if plain, err := url.QueryUnescape(key); encoded && err == nil {
		return plain
	}
	return key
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
