package s3test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

var authorization = regexp.MustCompile(`Credential=([^/]*)/(.*?), ?SignedHeaders=(.*?), ?Signature=(.*)`)

// refusalOf checks a request's Signature Version 4, without the SDK's help. It returns the code of an
// error, or "".
func refusalOf(r *http.Request) string {
	parts := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if parts == nil {
		return "AccessDenied"
	}
	key, scope, names, signature := parts[1], parts[2], strings.Split(parts[3], ";"), parts[4]
	if key != AccessKey {
		return "InvalidAccessKeyId"
	}
	for name := range r.Header {
		name = strings.ToLower(name)
		mustBeSigned := strings.HasPrefix(name, "x-amz-") || name == "content-md5" || name == "content-type"
		if mustBeSigned && !slices.Contains(names, name) {
			return "AccessDenied"
		}
	}
	path, _, _ := strings.Cut(r.RequestURI, "?")
	lines := []string{r.Method, path, strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for _, name := range names {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		lines = append(lines, name+":"+value)
	}
	request := strings.Join(append(lines, "", parts[3], r.Header.Get("X-Amz-Content-Sha256")), "\n")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(request)))
	sum := []byte("AWS4" + SecretKey)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	if hex.EncodeToString(sum) != signature {
		return "SignatureDoesNotMatch"
	}
	return ""
}
