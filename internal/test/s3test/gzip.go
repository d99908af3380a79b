package s3test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
)

// PutGzipped stores an object compressed, with Content-Encoding: gzip. Like Google's, the server sends
// it decompressed and whole, unless the request accepts gzip.
func (s *Server) PutGzipped(key string, content []byte) {
	s.t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(content)
	s.check(err)
	s.check(w.Close())
	s.PutEncoded(key, packed.Bytes(), "gzip")
	s.plain.Store("/"+Bucket+"/"+key, content)
}

// PutEncoded stores an object with a Content-Encoding. Like Amazon's, the server sends it as it is.
func (s *Server) PutEncoded(key string, stored []byte, encoding string) {
	s.t.Helper()
	s.put(key, stored, map[string]string{"Content-Encoding": encoding})
}

// transcode reports whether it has answered a request.
func (s *Server) transcode(w http.ResponseWriter, r *http.Request) bool {
	plain, has := s.plain.Load(r.URL.Path)
	if !has || r.Method != http.MethodGet || strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		return false
	}
	_ = http.NewResponseController(w).Flush()          // so there is no Content-Length
	_, _ = io.Copy(w, bytes.NewReader(plain.([]byte))) // the client may be gone
	return true
}
