#!lua flags=allow-oom
-- Takes one viewer out of the counts of a show, while shippers go on counting. Repeating it changes nothing.
-- ARGV[1] is JSON (primetime/shows/erasure/forget_counts.py). Returns 0, and does nothing, while the fence is held.

local call = redis.call
local request = cjson.decode(ARGV[1])

if call('EXISTS', 'fence') == 1 then
  return 0
end

-- Returns whether there was anything to subtract: Redis may have been emptied.
local function decrement(key, field)
  local exists = call('HEXISTS', key, field) == 1
  if exists and call('HINCRBY', key, field, -1) <= 0 then
    call('HDEL', key, field)
  end
  return exists
end

if request.viewer then
  local votes, tally = unpack(request.keys)
  local ballot = call('HGET', votes, request.viewer)
  if ballot then
    call('HDEL', votes, request.viewer)
    decrement(tally, ballot:match('^%d+:%w+:(.*)$') or '')
  end
end

if request.show and call('SADD', request.done, request.hash) == 1 then
  for _, field in ipairs(request.fields) do
    if decrement('count:' .. request.show, field) and call('DECR', 'total:' .. request.show) <= 0 then
      call('DEL', 'total:' .. request.show)
    end
  end
  for _, vote in ipairs(request.past_choices) do
    decrement(unpack(vote))
  end
end
return 1
