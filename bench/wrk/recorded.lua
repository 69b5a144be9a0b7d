-- Sends the requests of a file in turn. Each ends with a zero byte. Arguments: the file.
local requests, turn = {}, 0

function init(arguments)
    local text, at = assert(io.open(arguments[1], "rb")):read("*a"), 1
    while at <= #text do
        local after = text:find("\0", at, true)
        requests[#requests + 1], at = text:sub(at, after - 1), after + 1
    end
end

function request()
    turn = turn % #requests + 1
    return requests[turn]
end
