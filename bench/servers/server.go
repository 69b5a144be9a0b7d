// `bench peers`: the collector's contract on Go's net/http. One write and one fdatasync for all waiting requests.
// server PORT FILE
package main

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"syscall"
)

type event struct {
	ID    string `json:"id"`
	Show  string `json:"show"`
	PosMs *int64 `json:"pos_ms"`
}

type request struct {
	lines []byte
	done  chan error
}

// commit writes the requests that have arrived while the last group was written.
func commit(file *os.File, queue <-chan request) {
	var group []request
	var lines []byte
	for first := range queue {
		runtime.Gosched() // on one core, the handlers that are ready would otherwise each get a sync of their own
		group = append(group[:0], first)
		lines = append(lines[:0], first.lines...)
	gather:
		for {
			select {
			case next := <-queue:
				group = append(group, next)
				lines = append(lines, next.lines...)
			default:
				break gather
			}
		}
		_, err := file.Write(lines)
		if err == nil {
			err = syscall.Fdatasync(int(file.Fd()))
		}
		for _, waiting := range group {
			waiting.done <- err
		}
	}
}

func valid(body []byte) bool {
	var events []event
	if json.Unmarshal(body, &events) != nil || len(events) == 0 || len(events) > 100 {
		return false
	}
	for _, one := range events {
		if one.ID == "" || one.Show == "" || one.PosMs == nil {
			return false
		}
	}
	return true
}

func main() {
	file, err := os.OpenFile(os.Args[2], os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	queue := make(chan request, 4096)
	go commit(file, queue)
	http.HandleFunc("/events", func(answer http.ResponseWriter, asked *http.Request) {
		if asked.ContentLength < 0 || asked.ContentLength > 256<<10 {
			answer.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		body := make([]byte, asked.ContentLength, asked.ContentLength+1)
		if _, err := io.ReadFull(asked.Body, body); err != nil || !valid(body) {
			http.Error(answer, "not 1 to 100 events with id, show and pos_ms", http.StatusBadRequest)
			return
		}
		waiting := request{append(body, '\n'), make(chan error, 1)}
		queue <- waiting
		if <-waiting.done != nil {
			answer.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		answer.WriteHeader(http.StatusNoContent)
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
