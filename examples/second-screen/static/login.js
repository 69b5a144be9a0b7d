// Fills in the form from an invitation's link, and removes the code from the address bar.

function readInvitation() {
  const invitation = new URLSearchParams(location.hash.slice(1))
  if (!invitation.has("code")) return
  for (const name of ["name", "code"]) document.forms[0].elements[name].value = invitation.get(name)
  history.replaceState(null, "", "/login")
}

readInvitation()
addEventListener("hashchange", readInvitation) // a link that opens in this tab does not load the page again
