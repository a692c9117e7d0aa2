// A minimal key-value server on HashiCorp Raft, with a BoltDB log and file snapshots.
// side_by_side.py builds it from the Go packages of Debian and measures it beside kvserver.
package main

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb"
)

type store struct {
	mu sync.RWMutex
	m  map[string]string
}

type op struct{ Key, Value string }

func (s *store) Apply(l *raft.Log) interface{} {
	var o op
	if err := json.Unmarshal(l.Data, &o); err != nil {
		return err
	}
	s.mu.Lock()
	s.m[o.Key] = o.Value
	s.mu.Unlock()
	return nil
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := make(map[string]string, len(s.m))
	for k, v := range s.m {
		c[k] = v
	}
	return image(c), nil
}

func (s *store) Restore(r io.ReadCloser) error {
	defer r.Close()
	m := map[string]string{}
	if err := gob.NewDecoder(r).Decode(&m); err != nil {
		return err
	}
	s.mu.Lock()
	s.m = m
	s.mu.Unlock()
	return nil
}

type image map[string]string

func (i image) Persist(sink raft.SnapshotSink) error {
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(map[string]string(i)); err != nil {
		sink.Cancel()
		return err
	}
	if _, err := sink.Write(b.Bytes()); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}
func (i image) Release() {}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	httpAddr := flag.String("http", "127.0.0.1:6000", "")
	raftAddr := flag.String("raft", "127.0.0.1:7000", "")
	node := flag.String("node", "1", "")
	boot := flag.Bool("bootstrap", false, "")
	join := flag.String("join", "", "")
	flag.Parse()

	dir := filepath.Join("node" + *node)
	must(os.MkdirAll(dir, 0o755))
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(*node)
	c.LogLevel = "ERROR"
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	must(err)
	snaps, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	must(err)
	adv, err := net.ResolveTCPAddr("tcp", *raftAddr)
	must(err)
	tr, err := raft.NewTCPTransport(*raftAddr, adv, 3, 10*time.Second, io.Discard)
	must(err)
	s := &store{m: map[string]string{}}
	cache, err := raft.NewLogCache(512, bolt)
	must(err)
	r, err := raft.NewRaft(c, s, cache, bolt, snaps, tr)
	must(err)
	if *boot {
		r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: c.LocalID, Address: tr.LocalAddr()}}})
	}
	http.HandleFunc("/set", func(w http.ResponseWriter, q *http.Request) {
		b, _ := json.Marshal(op{q.URL.Query().Get("key"), q.URL.Query().Get("value")})
		if err := r.Apply(b, 5*time.Second).Error(); err != nil {
			http.Error(w, err.Error(), 503)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	http.HandleFunc("/get", func(w http.ResponseWriter, q *http.Request) {
		s.mu.RLock()
		v, ok := s.m[q.URL.Query().Get("key")]
		s.mu.RUnlock()
		if !ok {
			http.NotFound(w, q)
			return
		}
		fmt.Fprintln(w, v)
	})
	http.HandleFunc("/join", func(w http.ResponseWriter, q *http.Request) {
		f := r.AddVoter(raft.ServerID(q.URL.Query().Get("id")), raft.ServerAddress(q.URL.Query().Get("addr")), 0, 0)
		if err := f.Error(); err != nil {
			http.Error(w, err.Error(), 503)
		}
	})
	if *join != "" {
		go func() {
			time.Sleep(200 * time.Millisecond)
			_, err := http.Get("http://" + *join + "/join?id=" + *node + "&addr=" + *raftAddr)
			must(err)
		}()
	}
	must(http.ListenAndServe(*httpAddr, nil))
}
