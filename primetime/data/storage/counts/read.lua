#!lua flags=no-writes
-- Reads the tallies of polls together with their bases. ARGV[1] and the answer are JSON (basis.py).

local call = redis.call

local polls = {}
for index, poll in ipairs(cjson.decode(ARGV[1])) do
  local basis_key, tally_key, choices = unpack(poll)
  local fields, basis = call('HGETALL', basis_key), {}
  for field = 1, #fields, 2 do
    basis[fields[field]] = fields[field + 1]
  end
  polls[index] = {basis, call('HMGET', tally_key, unpack(choices))}
end

local upsets = call('HMGET', 'tally:/upsets', 'losses', 'restore')
local info = redis.pcall('INFO', 'replication') -- a project's copy of users.acl may not permit it
local server = type(info) == 'string' and info:match('master_replid:(%x+)')
return cjson.encode({
  polls = polls,
  version = call('HMGET', 'polls', 'version')[1] or '',
  present = {losses = upsets[1] or '', restore = upsets[2] or '', server = server or ''},
  is_restoring = call('EXISTS', 'tally:/restoring') == 1,
})
