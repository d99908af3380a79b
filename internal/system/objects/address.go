package objects

import (
	"regexp"
	"strings"

	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
)

const scheme = paths.S3Scheme

// Address names an object, or the folder of all objects whose keys begin with Key and a slash.
type Address struct {
	Bucket string
	Key    string // "" for the whole bucket
}

// IsAddress reports whether s is meant as an address, and not as a path. Such a string must not
// pass through package filepath, which drops one of its slashes.
func IsAddress(s string) bool { return paths.IsS3(s) }

// bucketName is wider than Amazon's rule, because old buckets and other servers are.
var bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// Parse reads s3://bucket/prefix. As the AWS CLI does, it takes the prefix literally: %, ?, // and
// .. are part of the key. It drops slashes at the end.
func Parse(s string) (Address, error) {
	if !IsAddress(s) {
		return Address{}, failure.Usagef("%q is not an S3 address: write s3://bucket/prefix", s)
	}
	bucket, key, _ := strings.Cut(s[len(scheme):], "/")
	switch {
	case strings.ContainsAny(bucket, ":@"): // not shown, because it may hold a secret
		return Address{}, failure.Usagef("an S3 address has no server or credentials: write s3://bucket/prefix, and set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case !bucketName.MatchString(bucket):
		return Address{}, failure.Usagef("%q does not begin with the name of a bucket: write s3://bucket/prefix", s)
	}
	return Address{bucket, strings.TrimRight(key, "/")}, nil
}

func (a Address) String() string {
	if a.Key == "" {
		return scheme + a.Bucket
	}
	return scheme + a.Bucket + "/" + a.Key
}

// Join returns the address of name in the folder a.
func (a Address) Join(name string) Address { return Address{a.Bucket, a.Prefix() + name} }

// Prefix returns the beginning of all keys in the folder a.
func (a Address) Prefix() string {
	if a.Key == "" {
		return ""
	}
	return a.Key + "/"
}
