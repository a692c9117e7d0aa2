# Completion of kvctl for bash. The commands and options come from its help.
_kvctl() {
  local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]} command=() each names
  # Bash splits --ca=FILE into three words.
  if [[ $word == = ]]; then word=; elif [[ $before == = ]]; then before=${COMP_WORDS[COMP_CWORD - 2]}; fi
  if [[ " ${COMP_WORDS[*]:1:COMP_CWORD-1} " == *" lock "*" -- "* ]]; then
    compopt -o filenames 2>/dev/null
    if [[ $before == -- ]]; then each=-c; else each=-f; fi
    mapfile -t COMPREPLY < <(compgen "$each" -- "$word")
    return
  fi
  names=$("$1" --help | sed -n 's/^  kvctl \([a-z]*\).*/\1/p' | uniq)
  for each in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if ((${#command[@]} == 0)) && [[ $'\n'$names$'\n' == *$'\n'"$each"$'\n'* ]]; then
      command=("$each")
      names=$("$1" "$each" --help | sed -n 's/^  kvctl [a-z]* \([a-z][a-z]*\).*/\1/p')
    elif ((${#command[@]} == 1)) && [[ $'\n'$names$'\n' == *$'\n'"$each"$'\n'* ]]; then
      command+=("$each")
      names=
    fi
  done
  if [[ $word == -* ]]; then
    names=$("$1" "${command[@]}" --help | sed -n 's/^  \(--[a-z-]*\).*/\1/p')
  elif [[ $before =~ ^--(ca|cert|key|token-file)$ || ${command[*]} =~ ^(backup|import)$ ||
    "${command[*]} $before" == "put --from" ]]; then
    compopt -o filenames 2>/dev/null
    mapfile -t COMPREPLY < <(compgen -f -- "$word")
    return
  fi
  mapfile -t COMPREPLY < <(compgen -W "$names" -- "$word")
}
complete -F _kvctl kvctl
